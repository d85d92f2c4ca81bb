package aws

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
)

// fakeGroup is one Auto Scaling group, with the limits of the Auto Scaling API Reference (Tag, DetachInstances and UpdateAutoScalingGroup).
type fakeGroup struct {
	t *testing.T

	mu sync.Mutex // guards what follows
	sizes
	members  []string
	tags     map[string]string
	launched int
	requests int
	// changesLeft is how many changes it accepts before it acts as if the caller had been killed; negative for all.
	changesLeft int
	// isSlow makes the group launch only what a test begins. It lists such an instance after two reads of its activities.
	isSlow bool
	// unlisted counts the launches under way, and beginsAtResize those that begin just before the next change of the sizes.
	unlisted, beginsAtResize int
	activityReads            int
}

func newFakeGroup(t *testing.T, size int32) *fakeGroup {
	g := &fakeGroup{t: t, sizes: sizes{size, size, size}, tags: map[string]string{tagCluster: "lyra"}, changesLeft: -1}
	g.scale()

	return g
}

func (g *fakeGroup) scale() {
	if g.min > g.desired || g.desired > g.max || int(g.desired) < len(g.members) {
		g.t.Errorf("a group of %d instances gets the sizes %v", len(g.members), g.sizes)
	}

	for !g.isSlow && len(g.members) < int(g.desired) {
		g.launch()
	}
}

func (g *fakeGroup) launch() {
	g.launched++
	g.members = append(g.members, fmt.Sprintf("i-%017x", g.launched))
}

func (g *fakeGroup) describeActivities() string {
	g.activityReads++
	for ; g.activityReads%2 == 0 && g.unlisted > 0; g.unlisted-- {
		g.launch()
	}

	const launch = "<member><Description>Launching a new EC2 instance</Description><StatusCode>WaitingForInstanceId</StatusCode></member>"
	return "<Activities>" + strings.Repeat(launch, g.unlisted) + "</Activities>"
}

func (g *fakeGroup) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_ = r.ParseForm()
	action := r.Form.Get("Action")
	time.Sleep(5 * time.Millisecond)

	g.mu.Lock()
	defer g.mu.Unlock()
	g.requests++

	var result string
	switch {
	case action == "DescribeAutoScalingGroups":
		result = g.describe()
	case action == "DescribeScalingActivities":
		result = g.describeActivities()
	case g.changesLeft == 0:
		http.Error(w, "killed", http.StatusForbidden)
		return
	default:
		g.changesLeft--
		result = g.change(action, r.Form)
	}

	fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult>%s</%[1]sResult></%[1]sResponse>", action, result)
}

func (g *fakeGroup) describe() string {
	var b strings.Builder
	fmt.Fprintf(&b, "<AutoScalingGroupName>nodes</AutoScalingGroupName><MinSize>%d</MinSize><DesiredCapacity>%d</DesiredCapacity><MaxSize>%d</MaxSize><Instances>",
		g.min, g.desired, g.max)
	for _, id := range g.members {
		fmt.Fprintf(&b, "<member><InstanceId>%s</InstanceId><LifecycleState>InService</LifecycleState></member>", id)
	}

	b.WriteString("</Instances><Tags>")
	for key, value := range g.tags {
		fmt.Fprintf(&b, "<member><Key>%s</Key><Value>%s</Value></member>", key, value)
	}

	return "<AutoScalingGroups><member>" + b.String() + "</Tags></member></AutoScalingGroups>"
}

func (g *fakeGroup) change(action string, form url.Values) (result string) {
	number := func(name string) int32 {
		n, _ := strconv.Atoi(form.Get(name))
		return int32(n)
	}

	for n := 1; form.Has(fmt.Sprintf("Tags.member.%d.Key", n)); n++ {
		key, value := form.Get(fmt.Sprintf("Tags.member.%d.Key", n)), form.Get(fmt.Sprintf("Tags.member.%d.Value", n))
		g.tags[key] = value
		if action == "DeleteTags" {
			delete(g.tags, key)
		}
		if len(value) > 256 || len(g.tags) > 50 {
			g.t.Errorf("tag number %d has %d characters", len(g.tags), len(value))
		}
	}

	for n := 1; form.Has(fmt.Sprint("InstanceIds.member.", n)); n++ {
		at := slices.Index(g.members, form.Get(fmt.Sprint("InstanceIds.member.", n)))
		if n > 20 || at < 0 {
			g.t.Errorf("instance number %d of a call is detached, which is member %d", n, at)
			continue
		}
		g.members, g.desired, result = slices.Delete(g.members, at, at+1), g.desired-1, "<Activities><member/></Activities>"
	}

	if action == "UpdateAutoScalingGroup" {
		g.sizes = sizes{number("MinSize"), number("DesiredCapacity"), number("MaxSize")}
		g.unlisted, g.beginsAtResize = g.unlisted+g.beginsAtResize, 0
	}
	g.scale()

	return result
}

func (g *fakeGroup) operator() *Operator {
	server := httptest.NewServer(g)
	g.t.Cleanup(server.Close)
	c := aws.Config{Region: "us-east-1", BaseEndpoint: &server.URL, Credentials: aws.AnonymousCredentials{}, RetryMaxAttempts: 1}

	return &Operator{cluster: "lyra", timeout: time.Minute, poll: time.Millisecond, autoscaling: autoscaling.NewFromConfig(c), ec2: ec2.NewFromConfig(c)}
}

// observe returns the group as an observation has it, and its members that count as detached.
func (g *fakeGroup) observe(o *Operator) (seen *group, replaced []string) {
	described, err := o.scalingGroup(g.t.Context(), "nodes")
	if err != nil {
		g.t.Fatal(err)
	}

	seen = o.newLookup().groupFromASG(described)
	for _, m := range seen.machines {
		if m.Detached {
			replaced = append(replaced, m.ID)
		}
	}

	return seen, replaced
}

// checkReplaced fails the test unless the group has its own size and tags, and has launched one instance for each old one.
func (g *fakeGroup) checkReplaced(old []string) {
	g.t.Helper()

	size := int32(len(old))
	if g.sizes != (sizes{size, size, size}) || len(g.tags) != 1 || g.launched != 2*len(old) || slices.Contains(g.members, old[0]) {
		g.t.Errorf("the group ends with the sizes %v and the tags %v, after %d launches", g.sizes, slices.Collect(maps.Keys(g.tags)), g.launched)
	}
}

// together makes a call for each instance at once, and returns one of the errors.
func together(ids []string, call func(id string) error) error {
	var calls sync.WaitGroup
	errs := make([]error, len(ids))
	for n, id := range ids {
		calls.Go(func() { errs[n] = call(id) })
	}
	calls.Wait()

	return cmp.Or(errs...)
}

func TestALargeGroupIsEnlargedAndRestoredWithFewRequests(t *testing.T) {
	g := newFakeGroup(t, 500)
	o, old := g.operator(), slices.Clone(g.members)

	if err := together(old, func(id string) error { return o.AddReplacement(t.Context(), "nodes", id) }); err != nil {
		t.Fatal(err)
	}
	seen, replaced := g.observe(o)
	if !slices.Equal(replaced, old) || !slices.Equal(slices.Sorted(slices.Values(seen.Replacing)), old) || seen.Desired != len(old) {
		t.Errorf("%d instances count as detached in a group of %d", len(replaced), seen.Desired)
	}

	if err := together(old, func(id string) error { return o.RemoveSurplus(t.Context(), "nodes", id, id) }); err != nil {
		t.Fatal(err)
	}
	g.checkReplaced(old)
	if g.requests > len(old)/2 {
		t.Errorf("that has taken %d requests", g.requests)
	}
}

func TestAnEnlargedGroupLaunchesNothingTwiceAfterAKillBeforeEachChange(t *testing.T) {
	for changes, isKilled := 0, true; isKilled; changes++ {
		g := newFakeGroup(t, 40)
		o, old := g.operator(), slices.Clone(g.members)
		add := func(id string) error { return o.AddReplacement(t.Context(), "nodes", id) }
		remove := func(id string) error { return o.RemoveSurplus(t.Context(), "nodes", id, id) }

		g.changesLeft = changes
		isKilled = together(old, add) != nil || together(old, remove) != nil
		g.changesLeft = -1

		_, replaced := g.observe(o)
		hasReplacement := func(id string) bool { return slices.Contains(replaced, id) || !slices.Contains(g.members, id) }
		if err := cmp.Or(together(slices.DeleteFunc(slices.Clone(old), hasReplacement), add), together(old, remove)); err != nil {
			t.Fatal(err)
		}
		g.checkReplaced(old)
	}
}

func TestAGroupRemembersItsSizeWhileItHasAnInstanceTooMany(t *testing.T) {
	for name, meanwhile := range map[string]func(*fakeGroup){
		"the replacement is a member":    func(g *fakeGroup) { g.launch() },
		"it is being launched":           func(g *fakeGroup) { g.unlisted = 1 },
		"its launch begins just now":     func(g *fakeGroup) { g.beginsAtResize = 1 },
		"a lost worker was replaced too": func(g *fakeGroup) { g.members = g.members[1:]; g.launch(); g.launch() },
	} {
		t.Run(name, func(t *testing.T) {
			g := newFakeGroup(t, 2)
			o, old := g.operator(), g.members[0]
			g.isSlow = true
			if err := o.AddReplacement(t.Context(), "nodes", old); err != nil {
				t.Fatal(err)
			}

			meanwhile(g)
			if err := o.TerminateSurplus(t.Context(), "nodes", old, ""); err != nil {
				t.Fatal(err)
			}
			seen, _ := g.observe(o)
			if g.desired != 3 || len(g.members) != 3 || len(seen.Replacing) != 1 || seen.Desired != 2 || seen.Max != 2 {
				t.Fatalf("a group of %d instances has the sizes %v and the tags %v", len(g.members), g.sizes, g.tags)
			}

			if err := o.RemoveSurplus(t.Context(), "nodes", seen.Replacing[0], g.members[2]); err != nil {
				t.Fatal(err)
			}
			if g.sizes != (sizes{2, 2, 2}) || len(g.tags) != 1 {
				t.Errorf("the group ends with the sizes %v and the tags %v", g.sizes, g.tags)
			}
		})
	}
}

func TestAReplacementThatWasNeverLaunchedIsCancelled(t *testing.T) {
	g := newFakeGroup(t, 2)
	o, old := g.operator(), g.members[0]
	g.isSlow = true

	err := cmp.Or(o.AddReplacement(t.Context(), "nodes", old), o.TerminateSurplus(t.Context(), "nodes", old, ""))
	if err != nil || g.sizes != (sizes{2, 2, 2}) || len(g.tags) != 1 {
		t.Errorf("%v; the group ends with the sizes %v and the tags %v", err, g.sizes, g.tags)
	}
}

// Capacity Rebalancing launches instances beyond the desired size. The fake fails the test if that is set below the number of members.
func TestAGroupNeverHasToChooseWhichWorkerEnds(t *testing.T) {
	g := newFakeGroup(t, 2)
	o, old := g.operator(), g.members[0]
	if err := o.AddReplacement(t.Context(), "nodes", old); err != nil {
		t.Fatal(err)
	}

	g.launch()
	g.launch()
	if err := o.RemoveSurplus(t.Context(), "nodes", old, old); err != nil || slices.Contains(g.members, old) {
		t.Errorf("%v; the members are %v", err, g.members)
	}
}

func TestTheTagOfRelease68a8199Opens(t *testing.T) {
	g := newFakeGroup(t, 2)
	o, old := g.operator(), slices.Clone(g.members)
	g.tags[tagReplacing], g.sizes = "2 2 2 "+old[0]+" "+old[1], sizes{4, 4, 4}
	g.scale()

	if seen, replaced := g.observe(o); !slices.Equal(replaced, old) || !slices.Equal(seen.Replacing, old) || seen.Max != 2 {
		t.Errorf("%v count as detached in %+v", replaced, seen.Group)
	}

	for _, id := range old {
		if err := o.RemoveSurplus(t.Context(), "nodes", id, id); err != nil {
			t.Fatal(err)
		}
	}
	g.checkReplaced(old)
}

func TestWaitsShareTheirReads(t *testing.T) {
	var shared sharedReads[int]
	reads, looked := 0, time.Now().Add(-time.Second)
	read := func() (int, error) { reads++; return reads, nil }

	first, _ := shared.since(looked, "shop", read)
	second, _ := shared.since(looked, "shop", read)
	later, _ := shared.since(time.Now(), "shop", read)

	if first != 1 || second != 1 || later != 2 {
		t.Errorf("the waits get the reads %d, %d and %d; want 1, 1 and 2", first, second, later)
	}
}
