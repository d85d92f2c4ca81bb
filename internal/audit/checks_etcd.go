package audit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// Two things decide which data etcd gets: etcd-manager's control files, and the volumes that it finds.
const (
	etcdWouldBeReplaced = "MU716"
	etcdVolumeUncertain = "MU717"
)

// EtcdControl is the folder "control" of an etcd cluster's backup store.
type EtcdControl struct {
	Etcd string
	// MarkerURL is where the file etcd-cluster-created belongs.
	MarkerURL string
	// HasMarker is false if that file is missing or empty.
	HasMarker bool
	// Restores are the URLs of the commands that are queued for etcd-manager. Its only command restores a backup.
	Restores []string
}

// CheckEtcdControl returns the findings by which an update, or a new control-plane node, would replace etcd's data.
func CheckEtcdControl(in Input, folders []EtcdControl) []Finding {
	in.Inspection.Run.EtcdControl = folders
	var r Report
	checkEtcdControl(in, &r)
	return r.Findings
}

// checkEtcdControl finds control files that make etcd-manager discard the data. It creates an empty cluster as soon as it finds the
// file etcd-cluster-spec, which every update writes, without the marker (https://github.com/kubernetes/kops/issues/16416). It reads
// its commands only when its leader changes, so a forgotten restore runs when a control-plane node is replaced
// (kubernetes-sigs/etcd-manager v3.0.20260707:pkg/controller/controller.go:240, 354 and 399).
func checkEtcdControl(in Input, r *Report) {
	if names := in.Inspection.Run.EtcdElsewhere; len(names) > 0 {
		r.addNotChecked("etcd-manager's control files of %s: Muster cannot open the backup store; check that it has control/etcd-cluster-created (%s)",
			strings.Join(names, ", "), etcdWouldBeReplaced)
	}
	for _, c := range in.Inspection.Run.EtcdControl {
		subject := "etcd cluster " + c.Etcd
		if !c.HasMarker {
			f := r.addFinding(etcdWouldBeReplaced, subject, "%s is missing or empty, so an update can make etcd-manager replace %s with an empty one", c.MarkerURL, subject)
			f.Next = fmt.Sprintf("exempt the folder control from the bucket's lifecycle rules, and write the file before any update: %s", in.writeObject(c.MarkerURL, "{}"))
		}
		for _, url := range c.Restores {
			f := r.addFinding(etcdWouldBeReplaced, subject, "%s is a queued restore, so %s would return to a backup when a control-plane node is replaced", url, subject)
			f.Next = fmt.Sprintf("complete that restore, or cancel it: %s", DeleteCommand(in.Shell(), in.Spec.Cloud, url))
		}
	}
}

// CheckEtcdVolumes returns the findings by which a new control-plane node could attach another volume than its predecessor had.
// Unless allAttached is true, it does not matter where the only volume of a member is: its node may be broken, or being replaced.
func CheckEtcdVolumes(in Input, volumes []cloud.EtcdVolume, allAttached bool) []Finding {
	var r Report
	reportEtcdVolumes(in, &r, volumes, allAttached)
	return r.Findings
}

func checkEtcdVolumes(in Input, r *Report) {
	volumes := in.Inspection.Run.EtcdVolumes
	if volumes != nil {
		reportEtcdVolumes(in, r, volumes, in.Run == nil)
	}
	isUnlisted := func(m kops.EtcdMember) bool {
		return !slices.ContainsFunc(volumes, func(v cloud.EtcdVolume) bool { return v.Etcd == m.Etcd && v.Member == m.Name })
	}
	if m, found := lists.Find(in.Manifest.Spec.EtcdMembers(), isUnlisted); found && in.Store != nil && in.Spec.Cloud != cluster.AWS {
		r.addNotChecked("etcd volumes: Muster has found none of %s; check that no copy of one has kept its tags or labels (%s)", describeMember(m), etcdVolumeUncertain)
	}
}

// reportEtcdVolumes wants one volume for each member. etcd-manager attaches the first free volume that has its tags, whatever is on it
// (kubernetes-sigs/etcd-manager v3.0.20260707:pkg/volumes/mounter.go:303, https://github.com/kubernetes/kops/issues/8069).
//
// Outside AWS only a volume too many is a finding. One that is not listed may be of a kind that Muster does not ask for.
func reportEtcdVolumes(in Input, r *Report, volumes []cloud.EtcdVolume, allAttached bool) {
	members := in.Manifest.Spec.EtcdMembers()
	byMember := map[kops.EtcdMember][]cloud.EtcdVolume{}
	for _, v := range volumes {
		m := kops.EtcdMember{Etcd: v.Etcd, Name: v.Member}
		byMember[m] = append(byMember[m], v)
		if !slices.Contains(members, m) && slices.ContainsFunc(members, func(m kops.EtcdMember) bool { return m.Etcd == v.Etcd }) {
			f := r.addFinding(etcdVolumeUncertain, v.ID, "a new control-plane node could attach %s, whose tag names %s, although the spec has no such member", describeVolume(v), describeMember(m))
			f.Next = "if no node uses the volume, remove its tag or label " + v.Tag
			if in.Spec.Cloud == cluster.AWS {
				f.Next = fmt.Sprintf("if no node uses the volume, remove its tag: %s", in.untagVolumes(m, v))
			}
		}
	}
	for _, m := range members {
		switch own := byMember[m]; {
		case len(own) > 1:
			reportSpareVolumes(in, r, m, own)
		case in.Spec.Cloud != cluster.AWS:
		case len(own) == 0:
			f := r.addFinding(etcdVolumeUncertain, describeMember(m), "no volume has the tags of %s, so a new control-plane node would not find its data", describeMember(m))
			f.Next = fmt.Sprintf("restore the tags that muster explain MU717 lists; to find the volume, run: %s",
				in.Shell().AWS("ec2 describe-volumes --filters %s", "Name=tag:Name,Values="+m.VolumeName(in.Spec.Name)))
		case allAttached && !in.isOnControlPlane(own[0]):
			f := r.addFinding(etcdVolumeUncertain, describeMember(m), "no control-plane node has %s, the only volume of %s", describeVolume(own[0]), describeMember(m))
			f.Next = "find out whether the member is down, or runs on a volume that has lost its tags; muster explain MU717 has the fix for each"
		}
	}
}

// reportSpareVolumes reports a member that has several volumes. It names the one to keep only if kOps's name for it and the
// attachments agree, since the wrong choice loses writes.
func reportSpareVolumes(in Input, r *Report, m kops.EtcdMember, volumes []cloud.EtcdVolume) {
	name := m.VolumeName(in.Spec.Name)
	candidates := slices.DeleteFunc(slices.Clone(volumes), func(v cloud.EtcdVolume) bool { return !in.isOnControlPlane(v) })
	if len(candidates) == 0 {
		candidates = slices.DeleteFunc(slices.Clone(volumes), func(v cloud.EtcdVolume) bool { return v.Name != name })
	}
	f := r.addFinding(etcdVolumeUncertain, describeMember(m), "%s has %s, so a new control-plane node could start with old data: %s",
		describeMember(m), humanize.Count(len(volumes), "volume"), strings.Join(lists.Map(volumes, describeVolume), ", "))
	if in.Spec.Cloud != cluster.AWS {
		f.Next = fmt.Sprintf("keep the volume that is attached to the member's node, and remove the tag or label %s from the rest", volumes[0].Tag)
		return
	}
	if len(candidates) != 1 || candidates[0].Name != name {
		f.Next = fmt.Sprintf("find the volume with the current data, which alone may have the Name %s, and run this for each other one: %s",
			name, in.untagVolumes(m, cloud.EtcdVolume{ID: "VOLUME"}))
		return
	}
	spare := slices.DeleteFunc(slices.Clone(volumes), func(v cloud.EtcdVolume) bool { return v == candidates[0] })
	f.Next = fmt.Sprintf("keep %s, and remove the tag from the rest: %s", candidates[0].ID, in.untagVolumes(m, spare...))
}

// untagVolumes returns the command that hides volumes from etcd-manager. It also removes the Name by which kOps would find one, and
// tag it again.
func (in Input) untagVolumes(m kops.EtcdMember, volumes ...cloud.EtcdVolume) shell.Line {
	tags := []string{"Key=" + kops.EtcdVolumeTagPrefix + m.Etcd}
	if name := m.VolumeName(in.Spec.Name); slices.ContainsFunc(volumes, func(v cloud.EtcdVolume) bool { return v.Name == name }) {
		tags = append(tags, "Key=Name,Value="+name)
	}
	return in.Shell().AWS("ec2 delete-tags --resources %s --tags %s", lists.Map(volumes, func(v cloud.EtcdVolume) string { return v.ID }), tags)
}

func (in Input) isOnControlPlane(v cloud.EtcdVolume) bool {
	return slices.ContainsFunc(in.Cloud.Groups, func(g cloud.Group) bool {
		return g.Role == cluster.RoleControlPlane && slices.ContainsFunc(g.Instances, func(i cloud.Instance) bool { return i.ID == v.Instance })
	})
}

func describeMember(m kops.EtcdMember) string {
	return "member " + m.Name + " of etcd cluster " + m.Etcd
}

func describeVolume(v cloud.EtcdVolume) string {
	state := "detached"
	if v.Instance != "" {
		state = "attached to " + v.Instance
	}
	if v.Name == "" {
		return fmt.Sprintf("%s (%s)", v.ID, state)
	}
	return fmt.Sprintf("%s (%s, %s)", v.ID, v.Name, state)
}
