package labcmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
)

// maxNamed is how many of the instance groups that were left out are named; -o json names all.
const maxNamed = 5

func describeScaleDown(s *evidence.Scale) string {
	return fmt.Sprintf("%d of %s, in %d of %s", s.Simulated(), humanize.Count(s.Workers, "worker"), len(s.Groups),
		humanize.Count(len(s.Groups)+len(s.LeftOut), "instance group"))
}

// writeScale writes which instance groups were simulated and which were left out, if the cluster was scaled down.
func writeScale(w io.Writer, s *evidence.Scale) {
	if s == nil {
		return
	}
	fmt.Fprintf(w, "\nSCALED DOWN to %s\n", describeScaleDown(s))
	for _, g := range s.Groups {
		fmt.Fprintf(w, "  %s: %d of %s\n", g.Name, g.Simulated, humanize.Count(g.Workers, "worker"))
	}
	if len(s.LeftOut) == 0 {
		return
	}
	names := strings.Join(s.LeftOut[:min(len(s.LeftOut), maxNamed)], ", ")
	if more := len(s.LeftOut) - maxNamed; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	fmt.Fprintf(w, "  not simulated, because they migrate like the ones above: %s\n", names)
}
