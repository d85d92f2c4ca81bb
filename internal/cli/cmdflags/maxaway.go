package cmdflags

import (
	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// AddMaxAway adds --max-away, the number or percentage of workers replaced at once. If unset, amount stays zero.
func AddMaxAway(cmd *cobra.Command, amount *limit.Amount) {
	cmd.Flags().Var(maxAway{amount}, "max-away", "`number` or percentage of a cluster's workers to replace at once, such as 3 or 10% (default: the spec's rollingUpdate; if that sets no limit, all on AWS)")
}

// maxAway is the value of the flag.
type maxAway struct{ amount *limit.Amount }

func (m maxAway) Set(text string) (err error) {
	*m.amount, err = limit.ParseMaxAway(text)
	return err
}

func (m maxAway) String() string {
	if m.amount.IsZero() {
		return ""
	}
	return m.amount.String()
}

func (maxAway) Type() string { return "amount" }
