// Package previews replays what the real kOps has printed for clusters that nobody has changed by hand, so that `make test` notices a
// false alarm. Each file of testdata is the [Recording] of one cluster, as compressed JSON. This prints the output of its first call:
//
//	zcat test/previews/testdata/gce.json.gz | jq -j '.paragraphs[.calls[0].output[]]'
//
// `make previews` records them again, as root. The files record_test.go of test/order and test/clouds list the clusters.
// With KOPS_PATCH, the recordings go into a folder of testdata that is named after that patch.
package previews

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// Extension ends the name of a recording's file.
const Extension = ".json.gz"

// A Recording is all that a dry run has read of one cluster, apart from its Kubernetes API.
type Recording struct {
	Cluster string `json:"cluster"`
	// State is the URL of the state store.
	State string `json:"state"`
	// Kops is the version that migrates, and OldKops the version that has last updated the cluster.
	Kops    string `json:"kops"`
	OldKops string `json:"oldKops"`
	// Refusal is a part of the reason for which Muster has to refuse the cluster; usually empty.
	Refusal string `json:"refusal,omitempty"`
	// Objects are those of the state store, by key, without keys, secrets and the manifests of add-ons.
	Objects map[string]Object `json:"objects"`
	// Observation is a [cloud.Observation] in YAML, because its JSON leaves out fields.
	Observation string `json:"observation"`
	// Images are the AMIs of the launch templates, by ID.
	Images map[string]cloud.Image `json:"images,omitempty"`
	Calls  []Call                 `json:"calls"`
	// Paragraphs are the parts of the calls' output. The previews of one cluster have most of them in common.
	Paragraphs []string `json:"paragraphs"`
}

// Object is an object of the state store.
type Object struct {
	Data     string    `json:"data"`
	Modified time.Time `json:"modified"`
}

// Call is one run of kops.
type Call struct {
	Version string `json:"version"`
	// Args lack --state.
	Args []string `json:"args"`
	// Spec tells apart the calls that differ only in their copy of the spec; see [Recording.describeSpec].
	Spec string `json:"spec,omitempty"`
	// Output is both standard output and standard error, without klog's lines of the level Info, as indexes of [Recording.Paragraphs].
	Output []int `json:"output"`
	// Failure is how the process has ended; empty if it has succeeded.
	Failure string `json:"failure,omitempty"`
}

// Of an add-on's diff with more than maxAddonDiff bytes, only the first lines are kept. That of cert-manager has its whole manifest, 2.8 MB.
const maxAddonDiff, keptAddonLines = 256 << 10, 200

// AddCall adds a run of kops, which has ended with err. Its copy of the spec must still exist.
func (r *Recording) AddCall(version string, args []string, output string, err error) {
	call := r.newCall(version, args)
	for paragraph := range strings.SplitAfterSeq(output, "\n\n") {
		if strings.HasPrefix(paragraph, "  AddonManifest/") {
			paragraph = r.shortenAddonDiff(paragraph)
		}
		if !slices.Contains(r.Paragraphs, paragraph) {
			r.Paragraphs = append(r.Paragraphs, paragraph)
		}
		call.Output = append(call.Output, slices.Index(r.Paragraphs, paragraph))
	}
	if err != nil {
		call.Failure = err.Error()
	}
	r.Calls = append(r.Calls, call)
}

// shortenAddonDiff cuts a long diff, and returns the same lines for it in every call. kOps prints different diffs of the same two long
// texts, whose beginnings would not be equivalent.
func (r *Recording) shortenAddonDiff(paragraph string) string {
	lines := strings.SplitAfter(paragraph, "\n")
	earlier, listed := lists.Find(r.Paragraphs, func(p string) bool { return strings.HasPrefix(p, lines[0]) })
	isLong, wasShortened := len(paragraph) > maxAddonDiff, strings.Count(earlier, "\n") == keptAddonLines+1
	switch {
	case listed && (isLong || wasShortened):
		return earlier
	case isLong:
		return strings.Join(lines[:keptAddonLines], "") + "\n"
	}
	return paragraph
}

// newCall returns a call without its result.
func (r *Recording) newCall(version string, args []string) Call {
	return Call{Version: version, Args: withoutState(args), Spec: r.describeSpec(args)}
}

func (c Call) asksTheSameAs(other Call) bool {
	return c.Version == other.Version && slices.Equal(c.Args, other.Args) && c.Spec == other.Spec
}

// describeSpec returns the DNS type and the load balancer's class in the copy of the spec that kops is given; empty without a copy.
func (r *Recording) describeSpec(args []string) string {
	at := slices.Index(args, "--state")
	if at < 0 {
		return ""
	}

	manifest, err := os.ReadFile(filepath.Join(strings.TrimPrefix(args[at+1], "file://"), r.Cluster, "config"))
	if err != nil {
		return err.Error()
	}
	spec, err := cluster.ParseKopsSpec(manifest)
	if err != nil {
		return err.Error()
	}

	dns, class := spec.Cluster.At("topology", "dns", "type"), spec.Cluster.At("api", "loadBalancer", "class")
	return fmt.Sprintf("dns=%s class=%s", dns.Text(), class.Text())
}

// withoutState returns the arguments of kops without --state, which names a temporary copy of the spec.
func withoutState(args []string) []string {
	if at := slices.Index(args, "--state"); at >= 0 {
		return slices.Concat(args[:at], args[at+2:])
	}
	return args
}

// Read reads the file of a recording.
func Read(path string) (r Recording, _ error) {
	compressed, err := os.ReadFile(path)
	if err != nil {
		return r, err
	}
	text, err := gzip.NewReader(bytes.NewReader(compressed))
	if err == nil {
		err = json.NewDecoder(text).Decode(&r)
	}
	if err != nil {
		return r, fmt.Errorf("read %s: %w", path, err)
	}
	return r, nil
}

// Ask plans the migration of the recorded cluster, and has two binaries of kOps preview it, as a dry run does.
func (r *Recording) Ask(ctx context.Context, migrating, old *kopsbin.Kops) (v verdict.Verdict, _ error) {
	st := &recordedStore{recording: r}
	for key, o := range r.Objects {
		if _, err := st.Put(ctx, key, []byte(o.Data), store.Any); err != nil {
			return v, err
		}
	}
	seen, err := observe.ReadStore(ctx, st, r.Cluster)
	if err != nil {
		return v, err
	}
	observation := new(cloud.Observation)
	if err := yaml.Unmarshal([]byte(r.Observation), observation); err != nil {
		return v, fmt.Errorf("read the recorded observation: %w", err)
	}
	seen.SetObservation(recordedCloud{images: r.Images}, observation)
	options := verdict.Options{Contexts: verdict.NoContext, NoProbes: true, Find: findPlanWithoutNodes}
	if options.Ask.ToKops, err = kops.ParseAnyRelease(r.Kops); err != nil {
		return v, err
	}
	if v, err = verdict.Of(ctx, seen, options); err != nil {
		return v, err
	}
	if len(v.Plan.Steps) == 0 {
		return v, fmt.Errorf("there is no plan to preview: error %v, refusal %+v", v.PlanErr, v.Plan.Refused) //nolint:errorlint // it may be nil
	}
	err = v.AskKops(ctx, seen, change.Options{Store: st, Kops: migrating, OldKops: old}, nil)
	return v, err
}

// findPlanWithoutNodes ignores the planner's blockers, because the instances of the emulated AWS do not boot.
func findPlanWithoutNodes(ctx context.Context, p plan.Problem) (plan.Plan, error) {
	p.Blocked = nil
	return plan.Find(ctx, p)
}

// recordedStore is a store in memory that has the recorded URL and times.
type recordedStore struct {
	mem.Store
	recording *Recording
}

func (s *recordedStore) URL() string { return s.recording.State }

func (s *recordedStore) Get(ctx context.Context, key string) (store.Object, error) {
	o, err := s.Store.Get(ctx, key)
	o.Modified = s.recording.Objects[key].Modified
	return o, err
}

// recordedCloud is the provider of a cloud that has been observed already.
type recordedCloud struct {
	cloud.Provider
	images map[string]cloud.Image
}

func (c recordedCloud) Images(context.Context, []string) (map[string]cloud.Image, error) {
	return c.images, nil
}
