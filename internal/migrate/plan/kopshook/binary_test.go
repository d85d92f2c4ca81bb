package kopshook

import (
	"os/exec"
	"strings"
	"testing"
)

func TestANodeSelectsTheBinaryOfItsArchitecture(t *testing.T) {
	amd64, arm64 := strings.Repeat("a", 64), strings.Repeat("b", 64)
	c := Config{Cluster: "atlas.k8s.local", Binaries: []Binary{
		{Arch: "amd64", URL: "https://example.com/amd64", SHA256: amd64},
		{Arch: "arm64", URL: "https://example.com/arm64", SHA256: arm64},
	}}
	files, _ := installed(t, c)
	selection, _, _ := strings.Cut(files[startPath], "\ndir=")
	for machine, want := range map[string]struct {
		out  string
		code int
	}{
		"x86_64":  {"https://example.com/amd64 " + amd64 + "\n", 0},
		"aarch64": {"https://example.com/arm64 " + arm64 + "\n", 0},
		"riscv64": {"muster-agent: there is no binary for riscv64\n", 78}, // after which systemd does not restart the unit
	} {
		cmd := exec.Command("/bin/sh", "-c", "uname() { echo "+machine+"; }\n"+selection+"\necho $url $sum")
		if out, _ := cmd.CombinedOutput(); string(out) != want.out || cmd.ProcessState.ExitCode() != want.code {
			t.Errorf("%s: exit %d, %q; want %d, %q", machine, cmd.ProcessState.ExitCode(), out, want.code, want.out)
		}
	}
}

func TestEveryBinaryIsValidated(t *testing.T) {
	good := Binary{Arch: "amd64", URL: "https://example.com/agent", SHA256: strings.Repeat("a", 64)}
	for want, bad := range map[string]Binary{
		"want amd64 or arm64": {Arch: "mips", URL: good.URL, SHA256: good.SHA256},
		"not a plain URL":     {Arch: "arm64", URL: "https://example.com/it's", SHA256: good.SHA256},
		"64 hexadecimal":      {Arch: "arm64", URL: good.URL},
	} {
		if err := (Config{Binaries: []Binary{good, bad}}).Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: error %v, want %q", bad, err, want)
		}
	}
}
