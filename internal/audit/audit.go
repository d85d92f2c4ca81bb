package audit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/upgrade"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/shell"
)

// Finding is one violation of a [Rule].
type Finding struct {
	ID       string   `json:"id"`
	Severity Severity `json:"severity"`
	Subject  string   `json:"subject"`  // a group, role, load balancer, pod owner or field, or the cluster
	Observed string   `json:"observed"` // one line
	Title    string   `json:"title"`
	Why      string   `json:"why"`
	Link     string   `json:"link"`
	Next     string   `json:"next"`
	// Blocks is the next stage that the finding blocks.
	Blocks Stage `json:"blocks"`
	// ResolvedBy is the DNS mode whose migration resolves the finding, or [Unresolved].
	ResolvedBy cluster.DNSMode `json:"goneAfter"`
	// Accepted is set while an acceptance covers the finding.
	Accepted *Acceptance `json:"accepted,omitempty"`
	// Values is the checksum of a change with its old and new value, which Observed may not show; empty for other findings.
	Values string `json:"-"`
	// IsChoice means that the operator may decide about the finding by answering a question. That is never so if it protects data.
	IsChoice bool `json:"-"`
	// IsImpossible means that kOps or the cloud refuses the finding's change, so that accepting it does not help.
	IsImpossible bool `json:"-"`
	// CanBeMadeAgain means that the finding is about an edit of an add-on that a run can make again after the update.
	CanBeMadeAgain bool `json:"-"`
	// Row is set if the finding is about what instances have, and new ones would lack.
	Row InstanceRow `json:"-"`
}

// Summary returns the finding in one line: what was seen, and what to do. The cluster itself is not named as the subject.
func (f Finding) Summary(clusterName string) string {
	observed := f.Observed
	if f.Subject != clusterName && !f.NamesSubject() {
		observed = f.Subject + ": " + observed
	}
	return fmt.Sprintf("%s %s; %s", f.ID, observed, f.Next)
}

// NamesSubject reports whether Observed has the subject, perhaps in quotes or in words.
func (f Finding) NamesSubject() bool {
	if f.Row.Kind != "" {
		return true
	}
	return strings.Contains(f.Observed, f.Subject) || strings.Contains(f.Observed, strconv.Quote(f.Subject))
}

// Report is the result of an audit.
type Report struct {
	Cluster string          `json:"cluster"`
	DNSMode cluster.DNSMode `json:"topology"`
	// DNSModeBefore136 is the DNS mode if a kOps before 1.36 configured the cluster. It is set only if 1.36 would
	// choose another mode and the version is unknown.
	DNSModeBefore136  cluster.DNSMode `json:"topologyBefore136,omitempty"`
	KopsVersion       string          `json:"kopsVersion"`                 // empty if unknown
	KubernetesVersion string          `json:"kubernetesVersion,omitempty"` // of the spec
	Cloud             cluster.Cloud   `json:"cloud"`
	Groups            []Group         `json:"groups"`
	Findings          []Finding       `json:"findings"` // worst first
	// Certificates are those that probes read, sorted by address.
	Certificates []Certificate `json:"certificates"`
	// Assumed lists the assumptions, one line each.
	Assumed []string `json:"assumed,omitempty"`
	// Unknown lists what could not be observed, one line each.
	Unknown []string `json:"unknown"`
	// UpgradePath leads through the migration to the first kOps without gossip; nil unless the cluster has finding [TooOld].
	UpgradePath *upgrade.Path `json:"upgradePath,omitempty"`
	// Expect lists what a migration will do that the operator should know beforehand.
	Expect []Expectation `json:"expect,omitempty"`
	// NotChecked lists what can stop the upgrade and could not be checked, one line each.
	NotChecked []string `json:"notChecked,omitempty"`
	// Run is nil unless a run of Muster is unfinished.
	Run *Progress `json:"run,omitempty"`

	// Unread are those of NotChecked and Unknown that are failed reads, and may hide a blocker.
	Unread []string `json:"-"`
	// Denied are those of NotChecked that lack a required permission. They may hide a blocker too, so a migration does not start with these
	// credentials. Unlike Unread, they change no exit code of a command that only reads, since that may have other credentials than a run.
	Denied []string `json:"-"`
	// NeedsMigration is false if the nodes have reached DNS mode None, or use hosted DNS, and no upgrade is asked for.
	NeedsMigration bool `json:"-"`
	// ByHand is true if Muster can plan the migration, but not run it.
	ByHand bool `json:"-"`
	// MissingKops is the version of kOps that fixes need, if the reader lacks it.
	MissingKops string `json:"-"`

	shell shell.Target
}

// Certificate is the serving certificate of a server.
type Certificate struct {
	At    string   `json:"at"`    // HOST:PORT
	Names []string `json:"names"` // its DNS names and IP addresses
}

// Run audits a cluster: it runs every check on in. Findings that an acceptance covers stay, marked as accepted.
func Run(in Input, accepted []Acceptance) Report {
	r := in.newReport()
	r.Groups, r.Certificates, r.Assumed, r.Unknown = in.Verdicts(), in.certificates(), in.describeAssumedKopsVersion(), in.describeUnobservedInputs()
	r.runChecks(in, accepted, slices.Concat(dnsChecks, upgradeChecks, []func(Input, *Report){discountRunEffects}))
	r.runChecks(in, accepted, []func(Input, *Report){checkPlanRefusals, noteUndecidedChecks})
	return r
}

// dnsChecks are about how nodes find the API.
var dnsChecks = []func(Input, *Report){
	reportPlanEffects, checkGossipDeadline, checkMigrationBlockers, checkWorkerPermissions, checkMesh, checkKopsControllerOpenToInternet, checkGossipDependents,
	checkProtokubeNodes, checkJoinability, checkReboots, mergeUnknownReleaseFindings,
}

func (in Input) newReport() Report {
	return Report{
		Cluster: in.Spec.Name, DNSMode: in.DNSMode(), DNSModeBefore136: in.DNSModeBefore136(), KopsVersion: in.Version, Cloud: in.Spec.Cloud,
		KubernetesVersion: in.Spec.KubernetesVersion, Findings: []Finding{}, Run: in.Run, NeedsMigration: in.NeedsMigration(),
		ByHand: in.Plan.WhyManual != "", MissingKops: in.missingKopsVersion(), shell: in.Shell(),
	}
}

// runChecks adds the findings of the checks, worst first.
func (r *Report) runChecks(in Input, accepted []Acceptance, checks []func(Input, *Report)) {
	for _, check := range checks {
		check(in, r)
	}
	slices.SortStableFunc(r.Findings, func(a, b Finding) int {
		all := Severities()
		return cmp.Or(
			cmp.Compare(slices.Index(all, a.Severity), slices.Index(all, b.Severity)),
			cmp.Compare(a.sortKey(), b.sortKey()), cmp.Compare(a.Subject, b.Subject))
	})
	for i := range r.Findings {
		in.applyRuleDefaults(&r.Findings[i])
		r.Findings[i].Accepted = findAcceptance(r.Findings[i], accepted, in.Now)
	}
}

// sortKey puts [TooOld] before the other findings of its severity, whose fixes need a newer kOps.
func (f Finding) sortKey() string {
	if f.ID == TooOld {
		return ""
	}
	return f.ID
}

// addFinding adds a finding with the given rule ID and observation. IDs are
// constants of this package; a test checks that each has a rule.
func (r *Report) addFinding(id, subject, format string, args ...any) *Finding {
	rule, _ := RuleOf(id)
	r.Findings = append(r.Findings, Finding{
		ID: id, Severity: rule.Severity, Subject: subject, Observed: fmt.Sprintf(format, args...),
		Title: rule.Title, Why: rule.Why, Link: rule.Link, Next: strings.ReplaceAll(rule.Next, "muster migrate NAME", r.shell.Muster("migrate").String()),
	})
	return &r.Findings[len(r.Findings)-1]
}

// ListCommand returns the command that prints all findings, also those that [Abridge] omits.
func (r Report) ListCommand() shell.Line {
	return r.shell.Muster("audit cluster").Add("--fail-on blocker -o json")
}

// UnacceptedFindings returns the findings of at least the given severity that are not accepted.
func (r Report) UnacceptedFindings(least Severity) []Finding {
	return slices.DeleteFunc(slices.Clone(r.Findings), func(f Finding) bool {
		return f.Accepted != nil || !f.Severity.AtLeast(least)
	})
}

// certificates returns the certificates that probes read, sorted by address.
func (in Input) certificates() []Certificate {
	list := []Certificate{}
	if in.Probes != nil {
		for _, at := range slices.Sorted(maps.Keys(in.Probes.TLSNames)) {
			list = append(list, Certificate{at, in.Probes.TLSNames[at]})
		}
	}
	return list
}

// describeUnobservedInputs returns a line for each part of the audit's input that was not or could not be read.
func (in Input) describeUnobservedInputs() []string {
	list := []string{}
	if in.Version == "" {
		list = append(list, "the kOps version: the state store was not read, or does not record it")
	}
	if in.Cloud == nil {
		list = append(list, "the cloud: instances, launch templates, load balancers, network rules and permissions")
	} else {
		list = append(list, describeFailedReads(in.Cloud.Gaps)...)
	}
	if in.Store == nil {
		list = append(list, "the state store: node configurations and add-ons")
	} else {
		list = append(list, describeFailedReads(in.Store.Gaps)...)
	}
	if in.Probes != nil {
		list = append(list, describeFailedReads(in.Probes.Gaps)...)
	}
	if in.Probes == nil || in.Probes.TLSNames == nil && len(in.Probes.Gaps) == 0 {
		list = append(list, "serving certificates: they can be read only from inside the cluster's network")
	}
	if in.usesGossip() && in.Mesh == nil {
		list = append(list, "gossip records: pass --gossip and the output of muster gossip inspect -o json")
	}
	switch {
	case in.Workloads != nil:
		list = append(list, describeFailedReads(in.Workloads.Gaps)...)
	case in.usesGossip():
		list = append(list, "pods that depend on /etc/hosts or protokube, and Services with DNS annotations: "+in.howToReadAPI())
	}
	if groups := in.unknownHostsAtBoot(); len(groups) > 0 {
		why := in.howToReadAPI()
		if in.Nodes != nil {
			why = "cloud-init's log on their nodes could not be read, or does not show it"
		}
		list = append(list, "whether cloud-init rewrites /etc/hosts in "+strings.Join(groups, ", ")+": "+why)
	}
	if text := in.describeUnreadHosts(); text != "" {
		list = append(list, text+": pass --hosts and copies of the files")
	}
	return list
}

// describeUnreadHosts says which hosts files were not read; empty if all were.
func (in Input) describeUnreadHosts() string {
	if in.Cloud == nil || len(in.Hosts) == 0 {
		return "/etc/hosts of the nodes"
	}
	unread, all := 0, 0
	for _, g := range in.Cloud.Groups {
		if g.Role == cluster.RoleBastion {
			continue
		}
		for _, i := range g.Living() {
			all++
			if _, ok := in.Hosts[i.ID]; !ok {
				unread++
			}
		}
	}
	if unread == 0 {
		return ""
	}
	return fmt.Sprintf("/etc/hosts of %s of %s", humanize.Thousands(unread), humanize.Count(all, "node"))
}

// describeFailedReads formats the failed reads, merging those of the same kind and reason into one line.
func describeFailedReads(gaps []cloud.Gap) (list []string) {
	type cause struct{ what, why string }
	at := map[cause]int{}
	var merged []cloud.Gap
	for _, g := range gaps {
		n, ok := at[cause{g.What, g.Why}]
		switch {
		case !ok:
			at[cause{g.What, g.Why}] = len(merged)
			merged = append(merged, g)
		case g.Subject != "" && merged[n].Subject != "":
			merged[n].Subject += ", " + g.Subject
		}
	}
	for _, g := range merged {
		list = append(list, g.String())
	}
	return list
}
