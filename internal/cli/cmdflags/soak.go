package cmdflags

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/migrate/plan"
)

// SoakFlag is the name of the flag that [AddSoak] adds.
const SoakFlag = "soak"

// AddSoak adds --soak to a command that plans. If the flag is not set, soak stays nil.
func AddSoak(cmd *cobra.Command, soak **time.Duration) {
	cmd.Flags().Var(SoakValue{soak}, SoakFlag, "`duration` for which the first pod of each workload runs on a new worker before more than half of its pods move, "+
		"up to 24h, or 0 for no soak (default: a minute for each worker, from 5m to 15m)")
}

// SoakValue is the value of --soak.
type SoakValue struct{ Soak **time.Duration }

// Set accepts whole seconds, as a plan stores them.
func (v SoakValue) Set(text string) error {
	soak, err := time.ParseDuration(text)
	if err != nil || soak < 0 || soak > plan.MaxSoak || soak%time.Second != 0 {
		return errors.New("want a duration from 1s to 24h in whole seconds, such as 10m, or 0 for no soak")
	}

	*v.Soak = &soak
	return nil
}

func (v SoakValue) String() string {
	if *v.Soak == nil {
		return ""
	}
	return plan.FormatSoak(**v.Soak)
}

// Type implements pflag's Value.
func (SoakValue) Type() string { return "duration" }
