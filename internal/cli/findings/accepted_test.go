package findings

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
)

func TestAnEntryThatIsProbablyAMistakeGetsAWarning(t *testing.T) {
	for fields, want := range map[string]string{
		"until: 2999-01-01":                 "",
		"until: 2999-01-01, subject: atlas": "",
		"until: 2001-01-01":                 "entry 1 (MU310) has expired after 2001-01-01",
		"until: 2999-01-01, subject: ":      "accepts every finding",
		"until: 2999-01-01, subject: ''":    "accepts every finding",
		"until: 2999-01-01, subject: atlsa": `has the subject "atlsa"; one has "atlas"`,
	} {
		var got strings.Builder
		s := console.Streams{In: strings.NewReader("accept: [{id: MU310, reason: known, " + fields + "}]"), Err: &got}
		accepted, err := ReadAccepted(t.Context(), s, console.Stdin)
		WarnOfOtherSubjects(&got, accepted, []audit.Finding{{ID: "MU310", Subject: "atlas"}})
		if err != nil || (got.Len() == 0) != (want == "") || !strings.Contains(got.String(), want) {
			t.Errorf("%s: got %q, %v; want %q", fields, &got, err, want)
		}
	}
}
