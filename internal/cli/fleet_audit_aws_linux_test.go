//go:build kops

package cli_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

const emulatedState = "s3://kops-state"

// emulateFleet fills an emulated AWS with renamed samples, which have machines, and renamed golden specs of kOps, which have
// none. It returns the standings that the former must have.
func emulateFleet(t testing.TB, live, stored int) map[string]string {
	url := awstest.Start(t)
	samples := []struct{ name, standing string }{
		{"gossip-1.35", "can-go"}, {"hybrid-1.36-empty-endpoints", "stuck"}, {"none-1.36", "ready"},
		{"gossip-1.35-classic-lb", "can-go"}, {"gossip-1.35-no-lb", "stuck"}, {"hybrid-1.36", "can-go"},
	}
	want, byLabel := map[string]string{}, map[string]string{}
	for i := range live {
		sample, label := samples[i%len(samples)], fmt.Sprintf("s%03d", i)
		byLabel[label], want[label+".k8s.local"] = sample.name, sample.standing
	}
	awstest.LoadSamples(t, url, byLabel)
	st, err := open.Store(t.Context(), emulatedState, open.Config{Getenv: os.Getenv})
	if err != nil {
		t.Fatal(err)
	}
	goldens := fixture.GoldenFiles(t, "in-v1alpha2.yaml")
	for i := 0; stored > 0; i++ {
		if storeGolden(t, st, goldens[i%len(goldens)], store.Paths(fmt.Sprintf("g%03d.k8s.local", i))) {
			stored--
		}
	}
	return want
}

// storeGolden stores a golden spec under another name, if it is one for AWS.
func storeGolden(t testing.TB, st store.Store, file fixture.GoldenFile, at store.Paths) bool {
	data, err := os.ReadFile(file.Path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(data, []byte("cloudProvider: aws")) {
		return false
	}
	spec, err := cluster.ParseAll(cluster.Source{Name: file.Path, Data: data})
	if err != nil {
		t.Fatal(err)
	}
	docs := regexp.MustCompile(`(?m)^---$`).Split(strings.NewReplacer(spec.Name, string(at), "us-test-1", awstest.Region).Replace(string(data)), -1)
	config := regexp.MustCompile(`configBase: .*`).ReplaceAllString(docs[0], "configBase: "+emulatedState+"/"+string(at))
	objects := map[string]string{at.Config(): config, at.KopsVersion(): file.Kops.Version}
	for i, doc := range docs {
		if strings.Contains(doc, "kind: InstanceGroup") {
			objects[at.Group(fmt.Sprint("group-", i))] = doc
		}
	}
	for key, text := range objects {
		if _, err := st.Put(t.Context(), key, []byte(text), store.Any); err != nil {
			t.Fatal(err)
		}
	}
	return true
}

// answerOf returns a command's JSON output for the emulated store, regardless of its verdict.
func answerOf[T any](t testing.TB, args ...string) (answer T) {
	t.Helper()
	var out, errs bytes.Buffer
	code := cli.Run(t.Context(), console.Streams{Out: &out, Err: &errs}, append(args, "--state", emulatedState, "-o", "json"))
	if err := json.Unmarshal(out.Bytes(), &answer); err != nil {
		t.Fatalf("muster %s: exit %d, %v; %s", args, code, err, &errs)
	}
	return answer
}

// verdictOfOne is what the audits of one cluster and of a fleet both report.
type verdictOfOne struct{ Topology, KopsVersion, Cloud, Findings, Unknown, Readiness any }

type fleetAudited struct {
	Clusters []struct {
		verdictOfOne
		Name, Standing, InTheWay string
		Cost                     inventory.Cost
	}
}

// compareWithSingleAudits compares each row with what audit and plan report for its cluster alone.
func (f fleetAudited) compareWithSingleAudits(t testing.TB, clusters int, standings map[string]string) {
	if len(f.Clusters) != clusters {
		t.Errorf("%d clusters; want %d", len(f.Clusters), clusters)
	}
	for _, row := range f.Clusters {
		single := answerOf[verdictOfOne](t, "audit", "cluster", row.Name, "--no-probes")
		single.Readiness = answerOf[any](t, "audit", "cluster", row.Name, "--no-probes", "--ready-for", "1.37")
		if diff := cmp.Diff(single, row.verdictOfOne); diff != "" {
			t.Errorf("%s (-alone +in the fleet):\n%s", row.Name, diff)
		}
		want, live := standings[row.Name]
		if live && row.Standing != want || !live && row.Standing == "can-go" {
			t.Errorf("%s is %s (%s); want %q", row.Name, row.Standing, row.InTheWay, want)
		}
		if !live {
			continue
		}
		p := answerOf[struct {
			Steps        []any
			Cost         struct{ Minutes int }
			Replacements struct{ Total int }
		}](t, "plan", "cluster", row.Name)
		if want := (inventory.Cost{Steps: len(p.Steps), Replaced: p.Replacements.Total, Minutes: p.Cost.Minutes}); row.Cost != want {
			t.Errorf("%s costs %+v; its plan says %+v", row.Name, row.Cost, want)
		}
	}
}

func TestAWSFleetAuditMatchesSingleAudits(t *testing.T) {
	standings := emulateFleet(t, 3, 1)
	answerOf[fleetAudited](t, "fleet", "audit", "--no-probes").compareWithSingleAudits(t, 4, standings)
}

// BenchmarkAWSFleetAudit runs the program on fleets of which a fifth has machines. Most of the time that passes is the
// emulator's; CPU time and memory are the program's own. Both fleets are in one account, since the emulator goes through
// all that it has for each call.
func BenchmarkAWSFleetAudit(b *testing.B) {
	standings := emulateFleet(b, 20, 80)
	patterns := map[int][]string{10: {"s00[01].*", "g00[0-7].*"}}
	for _, n := range []int{10, 100} {
		awstest.Forget(b)
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			var got fleetAudited
			for b.Loop() {
				cmd := exec.CommandContext(b.Context(), "muster", "fleet", "audit", "--no-probes", "--state", emulatedState, "-o", "json")
				cmd.Args = append(cmd.Args, patterns[n]...)
				out, err := cmd.Output()
				if json.Unmarshal(out, &got) != nil {
					b.Fatalf("%v\n%.2000s", err, out)
				}
				b.ReportMetric((cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), "cpu-s")
				b.ReportMetric(float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)/1024, "resident-MiB")
			}
			got.compareWithSingleAudits(b, n, standings)
		})
	}
}
