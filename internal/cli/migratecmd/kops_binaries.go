package migratecmd

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/show/live"
	"github.com/muster-dev/muster/internal/migrate/tool/download"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

const (
	kopsFlag       = "kops"
	kopsBeforeFlag = "kops-before"
)

// kopsDownloads are the flags of a command that finds its kops binaries itself, and downloads those that this machine lacks.
// A run does not remember them.
type kopsDownloads struct {
	allowed bool
	mirror  string
}

func (d *kopsDownloads) addTo(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&d.allowed, "download-kops", false, "download the kOps binaries that this machine lacks, without asking")
	cmd.Flags().StringVar(&d.mirror, "kops-mirror", cmp.Or(os.Getenv("MUSTER_KOPS_MIRROR"), download.DefaultMirror), "`URL` of kOps's releases, or of a copy (MUSTER_KOPS_MIRROR)")
	cmd.Flags().Lookup("kops-mirror").DefValue = download.DefaultMirror // the variable may have a password
}

// A wantedKops is a kops binary that a command needs.
type wantedKops struct {
	flag    string // that names it
	version string // to download
	purpose string // such as "to migrate"
	// accepts reports whether a binary that the operator has not named will do.
	accepts func(version string) bool
}

// kopsToMigrate wants a release without known regressions, and no older than the version that last updated the cluster.
func kopsToMigrate(r kops.Release, last string) wantedKops {
	return wantedKops{kopsFlag, r.VersionAfter(last), "to migrate", func(version string) bool { return r.CanMigrate(version, last) }}
}

// kopsToResume is [kopsToMigrate] for a run that began when the cluster had the version original. Once the run has updated the cluster,
// it keeps its patch, since another one has other add-ons.
func kopsToResume(r kops.Release, original, last string) wantedKops {
	w := kopsToMigrate(r, last)
	if last != original && sameRelease(last, w.version) {
		w.version = last
	}
	return w
}

// kopsToRollBack wants the very version that last updated the cluster, since another patch has other add-ons.
func kopsToRollBack(last string) wantedKops {
	return wantedKops{kopsBeforeFlag, last, "to roll back", func(version string) bool { return version == last }}
}

func (w wantedKops) String() string { return w.version + " " + w.purpose }

// findKops chooses the wanted binaries, and returns those that are still missing. It looks at the flag, what the run
// had on this machine, $KOPS, PATH and the cache, in that order, and then offers a download.
func (o *reconcileOptions) findKops(ctx context.Context, s console.Streams, local localFlags, wanted ...wantedKops) (missing []wantedKops, err error) {
	dir, _ := download.DefaultDir() // only a download needs one, and says so
	cache := download.Cache{Dir: dir, Mirror: o.downloads.mirror}

	missing = slices.DeleteFunc(wanted, func(w wantedKops) bool { return o.useLocalKops(ctx, local, w) })
	if len(missing) == 0 {
		return nil, nil
	}
	if agreed, err := o.agreeToDownload(ctx, s, cache, missing); !agreed {
		return missing, err
	}

	for i, w := range missing {
		if o.useLocalKops(ctx, local, w) { // one binary may serve both purposes
			continue
		}

		path, err := downloadKops(ctx, s, cache, w.version)
		if err != nil {
			return missing[i:], cmp.Or[error](ctx.Err(), console.UsageError{Err: err})
		}

		if err := o.flags.choose(w.flag, path); err != nil {
			return nil, err
		}
	}

	return nil, nil
}

// useLocalKops chooses a wanted binary if this machine has one, and reports whether one is chosen.
func (o *reconcileOptions) useLocalKops(ctx context.Context, local localFlags, w wantedKops) bool {
	if o.flags.named(w.flag).chosen {
		return true
	}

	open := runner.BackendsOf(ctx).Kops
	if remembered := local.flags[w.flag].Values; len(remembered) > 0 {
		// What the run has used will do, unless that name now leads to another release.
		if k, _, err := open(ctx, remembered[0], o.State); err == nil && sameRelease(k.Version, w.version) {
			return o.flags.choose(w.flag, k.Path) == nil
		}
	}

	k := verdict.FindKops(ctx, open, o.State, w.version, w.accepts)
	return k != nil && o.flags.choose(w.flag, k.Path) == nil
}

func sameRelease(a, b string) bool {
	first, err := kops.ParseRelease(a)
	second, _ := kops.ParseRelease(b)
	return err == nil && first == second
}

func (o *reconcileOptions) agreeToDownload(ctx context.Context, s console.Streams, cache download.Cache, missing []wantedKops) (bool, error) {
	asks := o.short && question.CanAsk(s) // muster reconcile never does
	if o.downloads.allowed || !asks || cache.Dir == "" {
		return o.downloads.allowed, nil
	}

	from, err := url.Parse(cache.Mirror)
	if err != nil || from.Host == "" {
		return false, console.Usagef("--kops-mirror; want a URL such as %s", download.DefaultMirror)
	}

	fmt.Fprintf(s.Err, "This machine lacks %s.\n", describeKops(missing))
	return question.Confirm(ctx, s, fmt.Sprintf("Download from %s to %s?", from.Host, cache.Dir))
}

// downloadKops downloads a binary into the cache, and shows the progress on a terminal.
func downloadKops(ctx context.Context, s console.Streams, cache download.Cache, version string) (path string, err error) {
	bar := live.Bar{Label: "kOps " + version, Out: console.Redrawing(s.Err)}
	binary, err := cache.Get(ctx, version, bar.Show)
	bar.Clear()

	if err != nil {
		return "", err
	}

	source := "the checksum in Muster"
	if !binary.Pinned {
		source = "its published .sha256, since Muster has no checksum of this version"
	}

	fmt.Fprintf(s.Err, "Downloaded kOps %s, and verified it against %s.\n", version, source)
	return binary.Path, nil
}

// describeKops returns "kOps VERSION to migrate, and VERSION to roll back".
func describeKops(all []wantedKops) string {
	return "kOps " + strings.Join(lists.Map(all, wantedKops.String), ", and ")
}

// describeMissingKops says which binaries are missing, and how to get them.
func describeMissingKops(missing []wantedKops) string {
	flags := lists.Map(missing, func(w wantedKops) string { return "--" + w.flag + " PATH" })
	return fmt.Sprintf("this machine lacks %s; pass --download-kops, or %s", describeKops(missing), strings.Join(flags, " "))
}

// runsKops reports whether Muster itself runs kops in a plan's run, or prints commands that name the binary.
func runsKops(p plan.Problem) bool { return p.Via != plan.Lab && p.To != cluster.Gossip }

// findKopsForRollback finds the binary with which a rollback restores launch templates, if it has to.
func (o *reconcileOptions) findKopsForRollback(ctx context.Context, s console.Streams, q runner.Request) error {
	file := q.History.Plan
	updated := slices.ContainsFunc(q.StepsToUndo(), func(s plan.Planned) bool {
		replacesClassic := s.ID.CreatesLoadBalancer() && file.Problem.ReplacesClassic()
		return s.ID.Updates() != "" || replacesClassic
	})

	needsOldKops := updated && runsKops(file.Problem)
	if !needsOldKops || file.KopsVersion() == "" {
		return nil
	}

	_, err := o.findKops(ctx, s, readLocalFlags(file), kopsToRollBack(file.KopsVersion())) // the executor reports a missing one
	return err
}
