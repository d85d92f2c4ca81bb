package aws_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
)

const scalingGroup = `<AutoScalingGroups><member><AutoScalingGroupName>nodes-a.lyra.k8s.local</AutoScalingGroupName>
<MinSize>2</MinSize><MaxSize>2</MaxSize><DesiredCapacity>2</DesiredCapacity>MORE
<LaunchTemplate><LaunchTemplateId>lt-1</LaunchTemplateId><LaunchTemplateName>nodes-a</LaunchTemplateName><Version>$Latest</Version></LaunchTemplate>
<Instances>INSTANCES</Instances>
<Tags><member><Key>KubernetesCluster</Key><Value>lyra.k8s.local</Value></member><member><Key>kops.k8s.io/instancegroup</Key><Value>nodes-a</Value></member>
<member><Key>k8s.io/role/node</Key><Value>1</Value></member>TAGS</Tags></member></AutoScalingGroups>`

// groupOf answers for a group with instances, given as id, lifecycle state and template version.
func groupOf(more, tags string, instances ...string) answer {
	return elbv2Answer("DescribeAutoScalingGroups", strings.NewReplacer("MORE", more, "TAGS", tags, "INSTANCES", listed(instances...)).Replace(scalingGroup))
}

func listed(instances ...string) string {
	var b strings.Builder
	for _, i := range instances {
		f := strings.Fields(i)
		b.WriteString("<member><InstanceId>" + f[0] + "</InstanceId><LifecycleState>" + f[1] + "</LifecycleState><AutoScalingGroupName>nodes-a.lyra.k8s.local</AutoScalingGroupName><LaunchTemplate><LaunchTemplateId>lt-1</LaunchTemplateId><Version>" + f[2] + "</Version></LaunchTemplate></member>")
	}
	return b.String()
}

// memberships answers which group instances are in; they are given as for groupFromASG.
func memberships(instances ...string) answer {
	return elbv2Answer("DescribeAutoScalingInstances", "<AutoScalingInstances>"+listed(instances...)+"</AutoScalingInstances>")
}

// machine is an instance in EC2's terms: in a group if asg is set, and without any tag if it is terminated.
func machine(id, state, version, asg string) string {
	if state == "terminated" {
		return "<item><instanceId>" + id + "</instanceId><instanceState><name>terminated</name></instanceState><tagSet/></item>"
	}
	tags := []string{"KubernetesCluster", "lyra.k8s.local", "kops.k8s.io/instancegroup", "nodes-a", "aws:ec2launchtemplate:id", "lt-1", "aws:ec2launchtemplate:version", version}
	if asg != "" {
		tags = append(tags, "aws:autoscaling:groupName", asg)
	}
	return strings.Replace(instance(id, "10.0.0.9", tags...), "running", state, 1)
}

// changes are the calls that change something, with what they change.
func (f *fakeAWS) changes() []string {
	return f.calls(map[string][]string{
		"CreateTags": {"ResourceId.1", "Tag.1.Key", "Tag.1.Value"}, "DetachInstances": {"InstanceIds.member.1", "ShouldDecrementDesiredCapacity"},
		"TerminateInstances": {"InstanceId.1"}, "TerminateInstanceInAutoScalingGroup": {"InstanceId", "ShouldDecrementDesiredCapacity"},
		"AttachInstances": {"InstanceIds.member.1", "InstanceIds.member.2"}, "UpdateAutoScalingGroup": {"MinSize", "DesiredCapacity", "MaxSize"},
		"CreateOrUpdateTags": {"Tags.member.1.Key", "Tags.member.1.Value"}, "DeleteTags": {"Tags.member.1.Key"},
	})
}

const (
	asgName = "nodes-a.lyra.k8s.local"
	tagOld  = "CreateTags i-old kops.k8s.io/detached-from-asg " + asgName
)

// EC2 reports "running" while a lifecycle hook delays termination, and for instances in a warm pool. Only Auto Scaling
// knows better.
func TestInstancesAreObservedInTheStateThatTheirGroupKnows(t *testing.T) {
	f := &fakeAWS{answers: map[string][]answer{
		"DescribeAutoScalingGroups": {groupOf("<WarmPoolConfiguration><MinSize>2</MinSize></WarmPoolConfiguration>", "", "i-1 InService 3", "i-2 Terminating:Wait 2", "i-3 Detaching 2")},
		"DescribeWarmPool": {elbv2Answer("DescribeWarmPool", "<Instances>"+listed("i-4 Warmed:Stopped 2")+"</Instances><NextToken>more</NextToken>"),
			elbv2Answer("DescribeWarmPool", "<Instances>"+listed("i-5 Warmed:Running 3")+"</Instances>")},
		"DescribeInstances": {instancesPage("", machine("i-1", "running", "3", asgName), machine("i-2", "running", "2", asgName), machine("i-3", "running", "2", asgName),
			machine("i-4", "stopped", "2", asgName), machine("i-5", "running", "3", asgName))},
		"DescribeLaunchTemplateVersions": {{http.StatusOK, `<DescribeLaunchTemplateVersionsResponse><launchTemplateVersionSet>
<item><launchTemplateId>lt-1</launchTemplateId><launchTemplateName>nodes-a</launchTemplateName><versionNumber>3</versionNumber><launchTemplateData><userData>bmV3</userData></launchTemplateData></item>
<item><launchTemplateId>lt-1</launchTemplateId><launchTemplateName>nodes-a</launchTemplateName><versionNumber>2</versionNumber><launchTemplateData><userData>b2xk</userData></launchTemplateData></item>
</launchTemplateVersionSet></DescribeLaunchTemplateVersionsResponse>`}},
	}}
	o, err := provider(t, f).Observe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	g := groupNamed(t, o, "nodes-a")
	ids := func(all []cloud.Instance) (out []string) {
		for _, i := range all {
			text := i.ID + " " + string(i.Generation)
			if i.Detached {
				text += " detached"
			}
			out = append(out, text)
		}
		return out
	}
	if diff := cmp.Diff([]string{"i-1 new", "i-3 old detached"}, ids(g.Living())); diff != "" {
		t.Errorf("living (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"i-4 old", "i-5 new"}, ids(g.Warm())); diff != "" {
		t.Errorf("in the warm pool (-want +got):\n%s", diff)
	}

	f.answers["DescribeWarmPool"] = []answer{queryError(http.StatusForbidden, "AccessDenied", "no")}
	if o, err = provider(t, f).Observe(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(o.Gaps, func(g cloud.Gap) bool { return g.What == cloud.GapWarmPool && g.Subject == "nodes-a" }) {
		t.Errorf("gaps %v; want one about the warm pool, which could not be read", o.Gaps)
	}
}

func TestALifecycleHookOutlastsItsInstance(t *testing.T) {
	for name, c := range map[string]struct {
		ec2  answer
		want string
	}{
		"running":       {instancesPage("", machine("i-1", "running", "2", asgName)), "terminating:wait"},
		"shutting down": {instancesPage("", machine("i-1", "shutting-down", "2", asgName)), "terminating:wait"},
		"unknown":       {queryError(http.StatusForbidden, "UnauthorizedOperation", "no"), "terminating:wait"},
		"gone":          {instancesPage(""), "terminated"},
	} {
		f := &fakeAWS{answers: map[string][]answer{"DescribeAutoScalingGroups": {groupOf("", "", "i-1 Terminating:Wait 2")}, "DescribeInstances": {c.ec2}}}
		o, err := provider(t, f).Observe(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := groupNamed(t, o, "nodes-a").Instances[0].State; got != c.want {
			t.Errorf("%s in EC2: the state is %s, want %s", name, got, c.want)
		}
	}
}

func TestAnInstanceThatEndsBetweenTwoListsIsNotLiving(t *testing.T) {
	stays := machine("i-1", "running", "3", asgName)
	before := &fakeAWS{answers: map[string][]answer{
		"DescribeAutoScalingGroups": {groupOf("", "", "i-1 InService 3", "i-2 Terminating:Wait 2")},
		"DescribeInstances":         {instancesPage("", stays, machine("i-2", "running", "2", asgName))},
	}}
	after := &fakeAWS{answers: map[string][]answer{
		"DescribeAutoScalingGroups": {groupOf("", "", "i-1 InService 3")},
		"DescribeInstances":         {instancesPage("", stays)},
	}}
	p := provider(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("Action") == "DescribeAutoScalingGroups" {
			time.Sleep(100 * time.Millisecond) // EC2 answers first, if it is asked at the same time
		}
		if before.times("DescribeAutoScalingGroups")+before.times("DescribeInstances") == 0 {
			before.ServeHTTP(w, r)
		} else {
			after.ServeHTTP(w, r)
		}
	}))
	o, err := p.Observe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if living := groupNamed(t, o, "nodes-a").Living(); len(living) != 1 || living[0].ID != "i-1" {
		t.Errorf("living: %+v, want i-1 alone", living)
	}
}

func TestDetachGoesByTheLifecycle(t *testing.T) {
	running := instancesPage("", machine("i-old", "running", "2", asgName))
	done := []string{tagOld, "DetachInstances i-old false"}
	for name, tt := range map[string]struct {
		ec2   answer
		group []answer
		want  []string
		gone  bool
	}{
		"in service":            {running, []answer{memberships("i-old InService 2")}, done, false},
		"starting, in service":  {running, []answer{memberships("i-old Pending:Wait 2"), memberships("i-old InService 2")}, done, false},
		"on its way out":        {running, []answer{memberships("i-old Detaching 2")}, nil, false},
		"out already":           {running, []answer{memberships()}, nil, false},
		"its group ends it":     {running, []answer{memberships("i-old Terminating:Wait 2")}, nil, true},
		"a spot instance ended": {instancesPage("", machine("i-old", "terminated", "", "")), nil, nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fakeAWS{answers: map[string][]answer{"DescribeInstances": {tt.ec2}, "DescribeAutoScalingInstances": tt.group}}
			if err := operatorOn(t, f).Detach(t.Context(), "i-old"); errors.Is(err, cloud.ErrNotFound) != tt.gone || !tt.gone && err != nil {
				t.Errorf("got %v", err)
			}
			if diff := cmp.Diff(tt.want, f.changes()); diff != "" {
				t.Errorf("changes (-want +got):\n%s", diff)
			}
		})
	}
}

// kOps ends instances by EC2's call, too (v1.36.2, upup/pkg/fi/cloudup/awsup/aws_cloud.go:498).
func TestTerminateAsksEC2AndNothingOfWhatIsGone(t *testing.T) {
	f := &fakeAWS{answers: map[string][]answer{"DescribeInstances": {instancesPage("", machine("i-old", "running", "2", asgName)), instancesPage("", machine("i-old", "terminated", "", ""))}}}
	o := operatorOn(t, f)
	for range 2 {
		if err := o.Terminate(t.Context(), "i-old"); err != nil {
			t.Error(err)
		}
	}
	if err := o.Deregister(t.Context(), "i-old"); err != nil {
		t.Errorf("deregister what is gone: %v", err)
	}
	if diff := cmp.Diff([]string{"TerminateInstances i-old"}, f.changes()); diff != "" {
		t.Errorf("changes (-want +got):\n%s", diff)
	}
}

func TestUndoSurgeNeverLeavesFewerInstancesThanBefore(t *testing.T) {
	out, gone := instancesPage("", machine("i-old", "running", "2", "")), instancesPage("", machine("i-old", "terminated", "", ""))
	save, forget := "CreateOrUpdateTags muster.dev/sizes 2 2 2", "DeleteTags muster.dev/sizes"
	const saved = "<member><Key>muster.dev/sizes</Key><Value>2 2 2</Value></member>"
	full := groupOf("", "", "i-b InService 2", "i-new InService 3")
	for name, tt := range map[string]struct {
		answers map[string][]answer
		want    []string
		err     string
	}{
		"the old one is back before the new one goes": {map[string][]answer{"DescribeInstances": {out}, "DescribeAutoScalingGroups": {full}},
			[]string{save, "UpdateAutoScalingGroup 2 2 3", "AttachInstances i-old", "TerminateInstanceInAutoScalingGroup i-new true", "UpdateAutoScalingGroup 2 2 2", forget}, ""},
		"the new one has not started": {map[string][]answer{"DescribeInstances": {out}, "DescribeAutoScalingGroups": {groupOf("", "", "i-b InService 2")}},
			[]string{save, "UpdateAutoScalingGroup 1 1 2", "AttachInstances i-old", "UpdateAutoScalingGroup 2 2 2", forget}, ""},
		"its image is gone": {map[string][]answer{"DescribeInstances": {out}, "DescribeAutoScalingGroups": {full}, "AttachInstances": {queryError(400, "ValidationError", "AMI not found")}},
			[]string{save, "UpdateAutoScalingGroup 2 2 3", "AttachInstances i-old", "UpdateAutoScalingGroup 2 2 2", forget}, "AMI not found"},
		"the old one is gone": {map[string][]answer{"DescribeInstances": {gone}, "DescribeAutoScalingGroups": {full}}, nil, "i-old no longer exists"},
		"it is still on its way out": {map[string][]answer{"DescribeInstances": {out}, "DescribeAutoScalingGroups": {full}, "DescribeAutoScalingInstances": {memberships("i-old Detaching 2"), memberships()}},
			[]string{save, "UpdateAutoScalingGroup 2 2 3", "AttachInstances i-old", "TerminateInstanceInAutoScalingGroup i-new true", "UpdateAutoScalingGroup 2 2 2", forget}, ""},
		"killed after it was back": {map[string][]answer{"DescribeInstances": {out}, "DescribeAutoScalingInstances": {memberships("i-old InService 2")},
			"DescribeAutoScalingGroups": {groupOf("", saved, "i-b InService 2", "i-new InService 3", "i-old InService 2")}},
			[]string{"TerminateInstanceInAutoScalingGroup i-new true", "UpdateAutoScalingGroup 2 2 2", forget}, ""},
		"the tag is from the call before": {map[string][]answer{"DescribeInstances": {out}, "DescribeAutoScalingGroups": {groupOf("", saved, "i-b InService 2", "i-new InService 3")}},
			[]string{save, "UpdateAutoScalingGroup 2 2 3", "AttachInstances i-old", "TerminateInstanceInAutoScalingGroup i-new true", "UpdateAutoScalingGroup 2 2 2", forget}, ""},
		"it never left": {map[string][]answer{"DescribeInstances": {out}, "DescribeAutoScalingInstances": {memberships("i-old InService 2")},
			"DescribeAutoScalingGroups": {groupOf("", "", "i-old InService 2", "i-new InService 3")}}, nil, ""},
		"another change is under way": {map[string][]answer{"DescribeInstances": {out}, "DescribeAutoScalingGroups": {groupOf("", "", "i-b InService 2")},
			"UpdateAutoScalingGroup": {queryError(400, "ScalingActivityInProgress", "wait"), {200, ""}}},
			[]string{save, "UpdateAutoScalingGroup 1 1 2", "UpdateAutoScalingGroup 1 1 2", "AttachInstances i-old", "UpdateAutoScalingGroup 2 2 2", forget}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fakeAWS{answers: tt.answers}
			err := operatorOn(t, f).UndoSurge(t.Context(), asgName, []string{"i-old"}, []string{"i-new"}, confirmed)
			if (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) {
				t.Errorf("got %v, want %q", err, tt.err)
			}
			if diff := cmp.Diff(tt.want, f.changes()); diff != "" {
				t.Errorf("changes (-want +got):\n%s", diff)
			}
		})
	}
}

// A group with more members than its desired size terminates those with the oldest launch template, which have the pods.
func TestUndoSurgeCountsTheMembersThatAGroupGainsMeanwhile(t *testing.T) {
	short, full := groupOf("", "", "i-b InService 2"), groupOf("", "", "i-b InService 2", "i-new Pending 3")
	attached := groupOf("", "", "i-b InService 2", "i-new InService 3", "i-old InService 2")
	none, unlisted, listed := answer{status: http.StatusOK}, launchActivity("WaitingForInstanceId", ""), launchActivity("PreInService", "i-new")
	const withoutLaunch, withLaunch, attach = "UpdateAutoScalingGroup 1 1 2", "UpdateAutoScalingGroup 2 2 3", "AttachInstances i-old"

	for name, tt := range map[string]struct {
		groups, activities, attachments []answer
		want                            []string
	}{
		"a launch is under way": {
			groups: []answer{short, short, full}, activities: []answer{unlisted, listed}, want: []string{withLaunch, attach},
		},
		"a launch begins just before the size falls": {
			groups: []answer{short, short, short, full}, activities: []answer{none, unlisted, listed}, want: []string{withoutLaunch, withLaunch, attach},
		},
		"an autoscaler adds a worker after the attachment": {
			groups: []answer{short, short, short, attached}, want: []string{withoutLaunch, attach},
		},
		"the attachment succeeds, and its repetition is refused": {
			groups: []answer{full, full, full, attached}, attachments: []answer{queryError(400, "ValidationError", "no")}, want: []string{withLaunch, attach},
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fakeAWS{answers: map[string][]answer{
				"DescribeInstances":            {instancesPage("", machine("i-old", "running", "2", ""))},
				"DescribeAutoScalingInstances": {memberships(), memberships("i-old InService 2")},
				"DescribeAutoScalingGroups":    tt.groups, "DescribeScalingActivities": tt.activities, "AttachInstances": tt.attachments,
			}}

			err := operatorOn(t, f).UndoSurge(t.Context(), asgName, []string{"i-old"}, nil, confirmed)

			want := slices.Concat([]string{"CreateOrUpdateTags muster.dev/sizes 2 2 2"}, tt.want,
				[]string{tagOld, "DetachInstances i-old true", "UpdateAutoScalingGroup 2 2 2", "DeleteTags muster.dev/sizes"})
			if diff := cmp.Diff(want, f.changes()); diff != "" || (err == nil) != (tt.attachments == nil) {
				t.Errorf("%v; changes (-want +got):\n%s", err, diff)
			}
		})
	}
}

func TestUndoSurgeKeepsAnInstanceWhoseTerminationIsNotConfirmed(t *testing.T) {
	for name, tt := range map[string]struct {
		detach answer
		sizes  string
	}{
		"the group keeps its size":             {answer{200, ""}, "2 2 2"},
		"it grows if the old one cannot leave": {queryError(400, "ValidationError", "no"), "2 3 3"},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fakeAWS{answers: map[string][]answer{
				"DescribeInstances":            {instancesPage("", machine("i-old", "running", "2", ""))},
				"DescribeAutoScalingGroups":    {groupOf("", "", "i-b InService 2", "i-new InService 3")},
				"DescribeAutoScalingInstances": {memberships(), memberships(), memberships("i-old Pending 2"), memberships("i-old InService 2")},
				"DetachInstances":              {tt.detach},
			}}
			err := operatorOn(t, f).UndoSurge(t.Context(), asgName, []string{"i-old"}, []string{"i-new"}, func(context.Context, string) (bool, error) { return false, nil })
			want := []string{
				"CreateOrUpdateTags muster.dev/sizes 2 2 2", "UpdateAutoScalingGroup 2 2 3", "AttachInstances i-old", tagOld, "DetachInstances i-old true",
				"UpdateAutoScalingGroup " + tt.sizes, "DeleteTags muster.dev/sizes",
			}
			if diff := cmp.Diff(want, f.changes()); diff != "" || (err == nil) != (tt.detach.status == 200) {
				t.Errorf("%v; changes (-want +got):\n%s", err, diff)
			}
		})
	}
}

func TestAGroupGetsItsSizeBackWhereverUndoSurgeWasInterrupted(t *testing.T) {
	const saved = "<member><Key>muster.dev/sizes</Key><Value>2 2 2</Value></member>"
	restored := []string{"UpdateAutoScalingGroup 2 2 2", "DeleteTags muster.dev/sizes"}
	detachedAgain := append([]string{tagOld, "DetachInstances i-old true"}, restored...)
	attached := groupOf("", saved, "i-b InService 2", "i-new InService 3", "i-old InService 2")
	operator := func(group answer) (*fakeAWS, *aws.Operator) {
		f := &fakeAWS{answers: map[string][]answer{
			"DescribeInstances":         {instancesPage("", machine("i-old", "running", "2", asgName))},
			"DescribeAutoScalingGroups": {group}, "DescribeAutoScalingInstances": {memberships("i-old InService 2")},
		}}
		return f, operatorOn(t, f)
	}
	for name, tt := range map[string]struct {
		group answer
		want  []string
	}{
		"not at all":                    {groupOf("", "", "i-b InService 2", "i-new InService 3", "i-old InService 2"), nil},
		"before a replacement launched": {groupOf("", saved, "i-b InService 2"), restored},
		"before AttachInstances":        {groupOf("", saved, "i-b InService 2", "i-new InService 3"), restored},
		"after AttachInstances":         {attached, detachedAgain},
		"after the termination":         {groupOf("", saved, "i-b InService 2", "i-new Terminating 3", "i-old InService 2"), restored},
		"after DetachInstances":         {groupOf("", saved, "i-b InService 2", "i-new InService 3", "i-old Detaching 2"), restored},
		"and the group has grown since": {groupOf("", saved, "i-b InService 2", "i-c InService 3", "i-new InService 3"),
			[]string{"UpdateAutoScalingGroup 2 3 3", "DeleteTags muster.dev/sizes"}},
	} {
		f, o := operator(tt.group)
		err := o.RestoreSize(t.Context(), asgName, []string{"i-old"})
		if diff := cmp.Diff(tt.want, f.changes()); diff != "" || err != nil {
			t.Errorf("interrupted %s: %v; changes (-want +got):\n%s", name, err, diff)
		}
	}

	// A rollback repeats UndoSurge, by when the new instance may have registered and so has to stay.
	f, o := operator(attached)
	err := o.UndoSurge(t.Context(), asgName, []string{"i-old"}, nil, confirmed)
	if diff := cmp.Diff(detachedAgain, f.changes()); diff != "" || err != nil {
		t.Errorf("repeated: %v; changes (-want +got):\n%s", err, diff)
	}
}

// What earlier releases were killed in the middle of is put right, too.
func TestASmallestSizeThatAnEarlierReleaseLoweredIsRestored(t *testing.T) {
	f := &fakeAWS{answers: map[string][]answer{"DescribeInstances": {instancesPage("", machine("i-old", "running", "2", asgName))}, "DescribeAutoScalingInstances": {memberships("i-old InService 2")},
		"DescribeAutoScalingGroups": {groupOf("", "<member><Key>muster.dev/min-size</Key><Value>2</Value></member>", "i-old InService 2")}}}
	if err := operatorOn(t, f).UndoSurge(t.Context(), asgName, []string{"i-old"}, nil, confirmed); err != nil {
		t.Error(err)
	}
	if diff := cmp.Diff([]string{"UpdateAutoScalingGroup 2", "DeleteTags muster.dev/min-size"}, f.changes()); diff != "" {
		t.Errorf("changes (-want +got):\n%s", diff)
	}
}

func TestADetachedInstanceIsDeregisteredFromItsFormerGroupsTargetGroups(t *testing.T) {
	health := func(state string) answer {
		return elbv2Answer("DescribeTargetHealth", "<TargetHealthDescriptions><member><Target><Id>i-old</Id></Target><TargetHealth><State>"+state+
			"</State></TargetHealth></member></TargetHealthDescriptions>")
	}
	f := &fakeAWS{answers: map[string][]answer{
		"DescribeInstances":         {instancesPage("", instance("i-old", "10.0.0.9", "KubernetesCluster", "lyra.k8s.local", "kops.k8s.io/detached-from-asg", asgName))},
		"DescribeAutoScalingGroups": {groupOf("<TargetGroupARNs><member>arn:shop</member></TargetGroupARNs>", "")},
		"DescribeTargetHealth":      {health("healthy"), health("draining"), health("draining"), health("unused")},
	}}
	if err := operatorOn(t, f).Deregister(t.Context(), "i-old"); err != nil {
		t.Error(err)
	}
	if diff := cmp.Diff([]string{"DeregisterTargets arn:shop i-old"}, f.calls(map[string][]string{"DeregisterTargets": {"TargetGroupArn", "Targets.member.1.Id"}})); diff != "" {
		t.Errorf("calls (-want +got):\n%s", diff)
	}
	if n := f.times("DescribeTargetHealth"); n != 4 {
		t.Errorf("it returned after %d answers about the target, which is unused in the fourth", n)
	}
}

// A classic load balancer returns InvalidInstance for an instance that was never registered.
func TestDeregisteringWhatWasNeverRegistered(t *testing.T) {
	f := &fakeAWS{answers: map[string][]answer{
		"DescribeInstances": {instancesPage("", machine("i-old", "running", "2", asgName))}, "DescribeAutoScalingInstances": {memberships("i-old InService 2")},
		"DescribeAutoScalingGroups":           {groupOf("<LoadBalancerNames><member>api</member></LoadBalancerNames>", "", "i-old InService 2")},
		"DeregisterInstancesFromLoadBalancer": {queryError(400, "InvalidInstance", "Could not find EC2 instance i-old.")},
	}}
	if err := operatorOn(t, f).Deregister(t.Context(), "i-old"); err != nil {
		t.Error(err)
	}
}

func confirmed(context.Context, string) (bool, error) { return true, nil }
