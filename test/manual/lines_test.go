package manual

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestLinesOfAPage(t *testing.T) {
	page := strings.ReplaceAll(`Prose with ´muster inline´,
    and prose that is indented.

| a table |
|---|

    muster plan   --why-not 'a  # b'    # a comment
    muster probe \
      --ca ca.crt
    terraform show |
      muster terraform check - &&
      terraform apply

1. A list:

   ´´´sh
   # a comment
   muster journal
   ´´´

´´´
$ muster-agent status
muster-agent v1.0.0
´´´
`, "´", "`")
	want := []string{
		"muster plan --why-not 'a  # b'", "muster probe --ca ca.crt", "terraform show | muster terraform check - && terraform apply",
		"muster journal", "muster-agent status",
	}
	if diff := cmp.Diff(want, Lines(page)); diff != "" {
		t.Errorf("lines (-want +got):\n%s", diff)
	}
}

func TestCallsMuster(t *testing.T) {
	for line, want := range map[string]bool{
		"muster-peer status":                            true,
		"terraform plan $(muster terraform targets)":    true,
		"terraform show | muster terraform check -":     true,
		"ssh cp-1 muster token create":                  true,
		"podman run ghcr.io/muster-dev/muster-agent":    true,
		"systemctl enable --now muster-agent":           false,
		"kubectl create role muster-agent --verb=list":  false,
		"scp new/ca.crt cp-1:/etc/muster/ca.crt backup": false,
	} {
		if got := CallsMuster(line); got != want {
			t.Errorf("CallsMuster(%q) = %v, want %v", line, got, want)
		}
	}
}
