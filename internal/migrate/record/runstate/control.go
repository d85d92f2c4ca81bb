package runstate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// Control holds the operators' requests to a run, whether or not it is in progress. A run reads it between actions.
// Writing it takes no lock.
type Control struct {
	// Paused stops the run before the next action; nil if it is not paused.
	Paused *Request `json:"paused,omitempty"`
	// EndedPauses are the earlier pauses, oldest first. The journal lacks those that no process has seen.
	EndedPauses []EndedPause `json:"endedPauses,omitempty"`
	// Abort makes the run remove its temporary changes and end.
	Abort *Request `json:"abort,omitempty"`
	// Approvals are the stored approvals; see [Control.Approve].
	Approvals []StoredApproval `json:"released,omitempty"`
	// WithoutBackup has the steps that may replace the control plane although etcd has no usable backup.
	WithoutBackup []StoredApproval `json:"withoutBackup,omitempty"`
	// MaxAway replaces the plan's limit on workers that are replaced at once; nil if nobody has changed it.
	MaxAway *MaxAwayRequest `json:"maxAway,omitempty"`
	// Soak replaces the plan's soak time; nil if nobody has changed it.
	Soak *SoakRequest `json:"soak,omitempty"`
	// Fleet is set by a fleet that limits the nodes away in all its clusters together.
	Fleet *FleetShare `json:"fleet,omitempty"`
}

// An EndedPause has been ended, or replaced by another pause.
type EndedPause struct {
	Request
	Ended time.Time `json:"ended"`
}

// FleetShare is a cluster's part of a fleet's --max-nodes-away.
type FleetShare struct {
	ID      string `json:"id"`
	Workers int    `json:"workers"`
}

// MaxAwayRequest changes how many workers a run replaces at once.
type MaxAwayRequest struct {
	// Value is a number, a percentage of all workers, or [MaxAwayFromSpec].
	Value string `json:"value"`
	Request
}

// MaxAwayFromSpec is the value that selects the rollingUpdate settings of the cluster's spec.
const MaxAwayFromSpec = "spec"

// Limit returns the value of --max-away that is in effect, given the plan's. The zero Amount means the spec's limit.
// A value that cannot be parsed gives 1, the most careful limit.
func (c Control) Limit(planned limit.Amount) limit.Amount {
	switch {
	case c.MaxAway == nil:
		return planned
	case c.MaxAway.Value == MaxAwayFromSpec:
		return limit.Amount{}
	}
	amount, err := limit.ParseMaxAway(c.MaxAway.Value)
	if err != nil {
		return limit.Amount{N: 1}
	}
	return amount
}

// SoakRequest changes how long workloads soak. With 0 seconds it ends the soak.
type SoakRequest struct {
	Seconds int `json:"seconds"`
	Request
}

// SoakTime returns the value of --soak that is in effect, given the plan's.
func (c Control) SoakTime(planned time.Duration) time.Duration {
	if c.Soak == nil || c.Soak.Seconds < 0 || c.Soak.Seconds > int(plan.MaxSoak.Seconds()) {
		return planned
	}
	return time.Duration(c.Soak.Seconds) * time.Second
}

// A LimitChange is a change of --max-away or --soak during a run.
type LimitChange struct {
	Flag, Value string
	Request
}

func (c LimitChange) String() string { return fmt.Sprintf("%s %s, set %s", c.Flag, c.Value, c.Request) }

// Limits returns the changes that are in effect.
func (c Control) Limits() (all []LimitChange) {
	if c.MaxAway != nil {
		all = append(all, LimitChange{"--max-away", c.MaxAway.Value, c.MaxAway.Request})
	}
	if c.Soak != nil {
		all = append(all, LimitChange{"--soak", plan.FormatSoak(time.Duration(c.Soak.Seconds) * time.Second), c.Soak.Request})
	}

	return all
}

// Request says who asked for something, when and why.
type Request struct {
	By  string    `json:"by"`
	At  time.Time `json:"at"`
	Why string    `json:"why,omitempty"`
}

// String returns who made the request and why.
func (w Request) String() string {
	if w.Why == "" {
		return "by " + w.By
	}
	return fmt.Sprintf("by %s: %s", w.By, w.Why)
}

// UpdateControl edits the operators' requests for a run (pause, abort, approvals, limits) in the state store. It uses
// compare-and-swap, so that concurrent requests are kept; change may be called more than once.
func UpdateControl(ctx context.Context, s store.Store, cluster, id string, change func(*Control)) error {
	key := Key(cluster, id, "control")
	_, err := store.Update(ctx, s, key, func(old []byte) ([]byte, error) {
		c, err := parseControl(key, old)
		if err != nil {
			return nil, err
		}

		pause := c.Paused
		change(&c)
		if pause != nil && c.Paused != pause {
			c.EndedPauses = append(c.EndedPauses, EndedPause{*pause, time.Now().UTC().Truncate(time.Second)})
		}

		data, err := json.Marshal(c)
		return append(data, '\n'), err
	})
	if err != nil {
		return fmt.Errorf("store the request for run %s of %s: %w", id, cluster, err)
	}
	return nil
}

// ReadControl reads the operators' requests for a run, such as pause, abort and approvals; zero if there are none.
func ReadControl(ctx context.Context, s store.Store, cluster, id string) (Control, error) {
	key := Key(cluster, id, "control")
	object, err := s.Get(ctx, key)
	if errors.Is(err, store.ErrNotFound) {
		return Control{}, nil
	}
	if err != nil {
		return Control{}, err
	}
	return parseControl(store.Where(s, key), object.Data)
}

// parseControl decodes the JSON file of operators' requests for a run. where names the file in errors.
func parseControl(where string, data []byte) (Control, error) {
	var c Control
	if len(data) == 0 {
		return c, nil
	}
	if err := json.Unmarshal(data, &c); err != nil {
		return c, fmt.Errorf("%s is not a valid control file: %w; inspect it, then delete it", where, err)
	}
	return c, nil
}
