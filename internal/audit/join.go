package audit

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/lists"
)

// Joinable is a verdict on whether a node would join.
type Joinable string

// The verdicts.
const (
	Joins       Joinable = "joins"
	DoesNotJoin Joinable = "does-not-join"
	Unknown     Joinable = "unknown"
)

// State is the state of a link.
type State string

// The states of a link. Undecided: it could not be read, so the verdict is unknown. Unobservable: it cannot be observed
// from where the audit runs, and counts only with [Input.Strict].
const (
	Satisfied    State = "holds"
	Broken       State = "broken"
	Undecided    State = "unknown"
	Unobservable State = "unseen"
)

// Link is one precondition for a booting machine to join the cluster.
type Link struct {
	Name   string `json:"link"`
	State  State  `json:"state"`
	Detail string `json:"detail"` // what was observed, one line
}

// The links, in the order in which a booting node depends on them.
const (
	LinkTemplate    = "template"
	LinkScaling     = "scaling-processes" // only where it is broken
	LinkBoot        = "boot-configuration"
	LinkEndpoints   = "endpoints"
	LinkNames       = "names"
	LinkNetwork     = "network"
	LinkAPI         = "api-targets"
	LinkController  = "kops-controller-targets"
	LinkCertificate = "certificate"
	LinkPermissions = "permissions"
	LinkHash        = "node-configuration"
	LinkObjects     = "boot-objects" // only where the node configuration names any, and they were looked for
	LinkHandshake   = "handshake"
)

// Verdict says whether a machine with a given boot configuration would join, and
// why.
type Verdict struct {
	Joinable Joinable       `json:"joinable"`
	Path     cloud.BootPath `json:"path"`
	// BrokenLink is the name of the first broken link; empty unless Joinable is
	// [DoesNotJoin].
	BrokenLink string `json:"brokenLink"`
	Evidence   []Link `json:"evidence"`
}

// Group holds the verdicts on an instance group. The embedded one is on a new node.
type Group struct {
	Name string       `json:"name"`
	Role cluster.Role `json:"role"`
	Verdict
	// Reboots are the verdicts on live instances: on each older launch template version, and on the current one if its
	// hosts block would not survive a reboot.
	Reboots []Reboot `json:"reboots,omitempty"`
}

// Verdicts returns for each instance group but bastions whether a new node would join and live nodes survive a reboot:
// first the groups of the spec in its order, then those that only the cloud has.
func (in Input) Verdicts() []Group {
	var all []Group
	seen := map[string]bool{}
	for _, g := range in.Spec.Groups {
		seen[g.Name] = true
		if g.Role == cluster.RoleBastion {
			continue
		}
		all = append(all, in.evaluateJoinAndReboots(g.Name, g.Role))
	}
	if in.Cloud != nil {
		for _, g := range in.Cloud.Groups {
			if !seen[g.Name] && g.Role != cluster.RoleBastion {
				all = append(all, in.evaluateJoinAndReboots(g.Name, g.Role))
			}
		}
	}
	return all
}

// evaluateJoinAndReboots tells whether a new node of a group would join, and its live nodes survive a reboot.
func (in Input) evaluateJoinAndReboots(name string, role cluster.Role) Group {
	out := Group{Name: name, Role: role}
	seen, ok := in.findCloudGroup(name)
	if !ok {
		why, missing := in.readFailureReason(cloud.GapScalingGroups, name)
		if !missing {
			why, missing = in.readFailureReason(cloud.GapGroups, name)
		}
		if !missing {
			why = "the instance group does not exist in the cloud"
		}
		out.Verdict = verdictFromLinks(cloud.BootUnknown, []Link{{LinkTemplate, Undecided, why}}, in.Strict)
		return out
	}
	foreign, isForeign := in.readFailureReason(cloud.GapForeignBoot, name)
	absent, isAbsent := in.absenceReason("boot configuration", name)
	switch {
	case isForeign && isUnknownKopsRelease(in.Version): // its user-data may have another form
		out.Verdict = verdictFromLinks(cloud.BootUnknown, []Link{{LinkRelease, Undecided, describeUnknownKopsRelease(in.Version)}, {LinkBoot, Undecided, foreign}}, in.Strict)
	case isForeign:
		out.Verdict = verdictFromLinks(cloud.BootUnknown, []Link{in.evaluateTemplate(seen), {LinkBoot, Broken, foreign}}, in.Strict)
	case isAbsent && seen.Template.ID == "":
		out.Verdict = verdictFromLinks(cloud.BootUnknown, []Link{{LinkTemplate, Broken, absent}}, in.Strict)
	case isAbsent:
		out.Verdict = verdictFromLinks(cloud.BootUnknown, []Link{in.evaluateTemplate(seen), {LinkBoot, Broken, absent}}, in.Strict)
	default:
		out.Verdict = in.evaluateFirstBoot(seen)
	}
	out.Reboots = in.evaluateReboots(seen)
	return out
}

func (in Input) findCloudGroup(name string) (cloud.Group, bool) {
	if in.Cloud == nil {
		return cloud.Group{}, false
	}
	return lists.Find(in.Cloud.Groups, func(g cloud.Group) bool { return g.Name == name })
}

// evaluateTemplate evaluates whether a group has a launch template for its next instance.
func (in Input) evaluateTemplate(g cloud.Group) Link {
	if g.Template.ID == "" {
		why, missing := in.readFailureReason("template", g.Name)
		if !missing {
			why = "the instance group has no launch template"
		}
		return Link{LinkTemplate, Undecided, why}
	}
	detail := g.Template.ID
	if g.Template.Version != "" {
		detail += " version " + g.Template.Version
	}
	return Link{LinkTemplate, Satisfied, detail}
}

// evaluateFirstBoot returns whether a new instance of a group would join the cluster, with each precondition's result.
func (in Input) evaluateFirstBoot(g cloud.Group) Verdict {
	c := bootCheck{in: in, group: g, links: []Link{in.evaluateTemplate(g)}}
	if err := g.CheckReplaces(c.in.Shell()); err != nil {
		c.addLink(LinkScaling, Broken, "%v", err)
	}
	if c.loadBootConfig(g.Template.Boot) {
		c.evaluateEndpoints()
		c.evaluateNames()
		c.evaluateAPIAddresses()
		c.evaluateNetwork()
		c.evaluateTargets()
		c.evaluateCertificate()
		c.evaluatePermissions()
		c.evaluateConfigHash()
		c.evaluateObjects()
	}
	if !c.markUnknownRelease(in.Version) {
		c.markUnknownRelease(c.boot.KopsVersion)
	}
	return verdictFromLinks(c.path, c.links, in.Strict)
}

// loadBootConfig evaluates the boot configuration, and reports whether it is known.
func (c *bootCheck) loadBootConfig(boot *cloud.BootConfig) bool {
	c.path = bootconfig.Path(boot)
	if boot == nil {
		why, missing := c.in.readFailureReason(cloud.GapBoot, c.group.Name)
		if !missing {
			why = "the user data was not read"
		}
		c.addLink(LinkBoot, Undecided, "%s", why)
		return false
	}
	c.boot = *boot
	if c.path == cloud.BootGossip && c.runsAPIServer() && !c.in.usesGossip() {
		c.path = bootconfig.PathStore
	}
	c.evaluateBootConfig()
	return true
}

// verdictFromLinks derives from its preconditions whether a node joins. With strict, unobservable ones make it unknown.
func verdictFromLinks(path cloud.BootPath, links []Link, strict bool) Verdict {
	v := Verdict{Joinable: Joins, Path: path, Evidence: links}
	has := func(s State) bool { return slices.ContainsFunc(links, func(l Link) bool { return l.State == s }) }
	switch i := slices.IndexFunc(links, func(l Link) bool { return l.State == Broken }); {
	case i >= 0:
		v.Joinable, v.BrokenLink = DoesNotJoin, links[i].Name
	case has(Undecided), strict && has(Unobservable):
		v.Joinable = Unknown
	}
	return v
}

// Link returns the result of the named precondition for joining the cluster; zero if it was not evaluated.
func (v Verdict) Link(name string) Link {
	link, _ := lists.Find(v.Evidence, func(l Link) bool { return l.Name == name })
	return link
}

// firstLink returns the first precondition for joining the cluster that is in state s; zero if there is none.
func (v Verdict) firstLink(s State) Link {
	link, _ := lists.Find(v.Evidence, func(l Link) bool { return l.State == s })
	return link
}

// undecidedLink returns the precondition that makes it unknown whether a node would join the cluster.
func (v Verdict) undecidedLink() Link {
	if l := v.firstLink(Undecided); l.Name != "" {
		return l
	}
	return v.firstLink(Unobservable)
}

// DecidingReason returns in one line what decides the verdict: the broken link, the unknown
// one, or where a node that joins finds the control plane.
func (v Verdict) DecidingReason() string {
	var l Link
	switch v.Joinable {
	case DoesNotJoin:
		l = v.firstLink(Broken)
	case Unknown:
		l = v.undecidedLink()
	default:
		if l = v.Link(LinkEndpoints); l.Name == "" {
			return "all requirements are met"
		}
		return l.Detail
	}
	return l.Name + ": " + l.Detail
}
