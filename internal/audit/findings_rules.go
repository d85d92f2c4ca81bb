package audit

import (
	"cmp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// Rule is a kind of finding. Its ID never changes its meaning.
type Rule struct {
	ID       string
	Severity Severity // the default; a finding may differ
	// Blocks are the stages that a finding can block, in the order in which a cluster
	// reaches them. A finding has the first that is still ahead.
	Blocks []Stage
	// ResolvedBy is the DNS mode whose migration resolves a finding, or [Unresolved]. It is the default; a finding may
	// differ.
	ResolvedBy cluster.DNSMode
	traits     traits
	Title      string // a few words
	Why        string // why it matters, one sentence
	Link       string // URL with the background
	Next       string // what to do; NAME stands for the cluster
}

// CanBlock returns what a finding can block, as text.
func (r Rule) CanBlock() string {
	var blocked []string
	if slices.Contains(r.Blocks, NewNodes) {
		blocked = append(blocked, NewNodes.String())
	}
	if r.canBeBlocker() {
		blocked = append(blocked, "the migration")
	}
	if slices.Contains(r.Blocks, ToKops137) {
		blocked = append(blocked, ToKops137.String())
	}
	return cmp.Or(strings.Join(blocked, ", "), Nothing.String())
}

// canBeBlocker reports whether [Finding.IsBlocker] can be true of the rule's findings.
func (r Rule) canBeBlocker() bool {
	return slices.ContainsFunc(append([]Stage{Nothing}, r.Blocks...), func(s Stage) bool {
		return Finding{ID: r.ID, Severity: r.Severity, Blocks: s}.IsBlocker()
	})
}

// The values of [Rule.Blocks].
var (
	newNodes             = []Stage{NewNodes}
	migrationStages      = []Stage{ToHybrid, ToNone}
	migrationAndLater    = []Stage{ToHybrid, ToNone, ToKops137}
	newNodesAndMigration = []Stage{NewNodes, ToHybrid, ToNone}
	noneAndLater         = []Stage{ToNone, ToKops137} // fields that every kOps refuses with None
	kops137              = []Stage{ToKops137}
)

const (
	kopsRepo = "https://github.com/kubernetes/kops/"
	kopsDocs = "https://kops.sigs.k8s.io/"

	removeAPIServerNodes = "remove APIServerNodes from KOPS_FEATURE_FLAGS wherever kOps or Muster runs for this cluster"
)

// Rules returns all rules, sorted by ID.
func Rules() []Rule { return slices.Clone(rules) }

// RuleOf returns the rule with an ID.
func RuleOf(id string) (Rule, bool) {
	return lists.Find(rules, func(r Rule) bool { return r.ID == id })
}

var rules = []Rule{
	{"MU101", Medium, kops137, cluster.None, 0, "the cluster uses gossip DNS",
		"kOps 1.37 does not support gossip, and kOps documents the migration to DNS mode None only for 1.36", kopsRepo + "issues/18240",
		"migrate to None while kOps 1.36 is supported: muster migrate NAME"},
	{"MU102", Info, nil, cluster.Hybrid, 0, "kOps 1.36 changes how workers boot",
		"the first update with kOps 1.36 switches this cluster to hybrid: it removes IAM permissions that running workers need, and every worker has to be replaced", kopsRepo + "pull/18245",
		"do not run kops update cluster with kOps 1.36 yourself; the migration runs it in a safe order"},
	{"MU103", Low, nil, Unresolved, 0, "the kOps version is unknown",
		"what the spec means, and what nodes need, depends on the kOps version that last updated the cluster", kopsDocs,
		"pass --kops-version, or check kops-version.txt in the state store"},
	{"MU104", Low, kops137, cluster.None, actBeforeStart | unappliedByRun, "the spec has DNS mode None, but it was never applied",
		"the next kops update cluster starts the migration, whatever it is run for", kopsRepo + "pull/18651",
		"do not run kops update; the migration applies the edit in a safe order: muster migrate NAME"},

	{"MU201", High, nil, cluster.Hybrid, 0, "workers can list every instance in the account",
		"ec2:DescribeInstances cannot be restricted to one cluster, so any pod with the node's credentials can list every instance in the account", kopsRepo + "issues/14859",
		"the migration removes the permission from kOps's policy; remove it from your own policies once nothing needs it (muster iam audit shows what does)"},
	{"MU202", Medium, nil, cluster.Hybrid, 0, "workers have more permissions than they need",
		"every pod that can reach the instance metadata service has the permissions of its node's role", kopsRepo + "pull/18354",
		"remove no permission while workers use gossip; the migration cleans up kOps's policy, and muster iam audit shows what needs each action"},
	{"MU203", High, newNodes, cluster.Hybrid, 0, "a role lacks permissions that its nodes need",
		"a node that lacks a permission at boot does not join, and a running node stops working correctly", kopsRepo + "pull/15145",
		"grant the missing permissions, and keep them until all nodes that need them are replaced"},
	{"MU204", Low, nil, Unresolved, 0, "some permissions could not be evaluated",
		"a policy that was not evaluated may allow anything", kopsRepo + "pull/18354",
		"allow Muster to read the attached policies, or check them with muster iam audit"},
	{"MU205", Medium, nil, cluster.Hybrid, 0, "workers can read the state store",
		"the state store describes the whole cluster, and a broad resource pattern also exposes private keys or other clusters", kopsRepo + "issues/15684",
		"keep the permission while workers use gossip; the migration removes it from kOps's policy"},
	{"MU206", High, nil, cluster.Hybrid, 0, "cloud credentials are in the workers' user data",
		"every pod that can reach the instance metadata service can read the user data, and old launch templates keep a copy", kopsRepo + "pull/18354",
		"create new credentials, run the migration with them, and revoke the old ones afterwards (muster explain MU206)"},
	{"MU207", High, nil, Unresolved, 0, "workers have role bindings that kOps does not revoke",
		"on GCE and Azure, kOps 1.36 stops granting these roles to workers but leaves existing bindings in place", kopsRepo + "releases/tag/v1.36.0",
		"remove the binding yourself once no worker uses gossip"},

	{"MU310", High, nil, cluster.None, 0, "gossip has no password",
		"anyone who can reach the gossip port can change the address of api.internal on every node", kopsRepo + "pull/14898",
		"allow the gossip ports only from the cluster's nodes, and migrate to None; setting a password would take three rolling updates"},
	{"MU311", Medium, nil, cluster.None, 0, "memberlist gossip is not encrypted",
		"kOps ignores the secret that is configured for memberlist, so records are sent and accepted in plain text", kopsRepo + "issues/18240",
		"do not rely on the secret; migrate to None"},
	{"MU312", Medium, nil, cluster.None, 0, "the gossip secret is in the spec",
		"the secret can be read in the state store, in node configurations, and on the command lines of protokube and dns-controller", kopsRepo + "issues/18240",
		"treat the secret as public, and remove it after the migration"},
	{"MU313", Medium, nil, cluster.None, 0, "gossip ports are open to workers that do not use gossip",
		"a compromised worker can still change the control plane's gossip records", kopsRepo + "pull/18245",
		"after the migration to None no node listens on ports 3993 and 3998-4000; close them yourself only if the cluster stays hybrid"},
	{"MU314", Critical, nil, Unresolved, 0, "gossip ports are open to the internet",
		"anyone can change the address of api.internal on every node", kopsRepo + "issues/18240",
		"allow ports 3993 and 3998-4000 only from the cluster's nodes, now"},
	{"MU315", Medium, nil, Unresolved, actBeforeStart, "kops-controller is open to the internet",
		"kops-controller reads requests of any size and rate before it authenticates them, and on some clouds an instance ID is enough to authenticate", kopsRepo + "pull/18307",
		"allow port 3988 only from the cluster's nodes and load balancer; on GCE, kOps opens it to spec.kubernetesApiAccess"},
	{"MU320", High, nil, cluster.None, 0, "gossip has records that do not belong to the cluster",
		"protokube writes every gossip record into /etc/hosts, whatever its name", kopsRepo + "issues/6610",
		"find the pod or Service that publishes the name, which will not resolve after the migration; if there is none, treat the record as an attack"},
	{"MU321", High, nil, cluster.None, 0, "/etc/hosts has stale addresses",
		"clients fail or time out on a stale address before they try a working one, and kOps never removes it", kopsRepo + "issues/6610",
		"restart protokube on all nodes at the same time, or let muster-agent or muster-peer manage the entries"},
	{"MU322", High, newNodes, Unresolved, 0, "nodes have outdated load balancer addresses",
		"a node gets the addresses once, at boot, and loses the API when the last of them stops working", kopsRepo + "issues/18461",
		"update the cluster with kOps, so that the launch templates get the current addresses, then replace the nodes"},
	{"MU323", Medium, nil, Unresolved, 0, "dns-controller is still installed",
		"without protokube dns-controller crashes, so the cluster fails validation and rolling updates stop", kopsRepo + "pull/18567",
		"apply the add-ons of kOps 1.36, or delete the Deployment kube-system/dns-controller"},
	{"MU324", Low, nil, cluster.None, 0, "Cilium uses a copy of /etc/hosts",
		"a container gets a copy of /etc/hosts when it starts, so Cilium keeps the old address after a control-plane node is replaced", kopsRepo + "pull/18465",
		"mount the node's /etc/hosts into Cilium, or restart its pods after each control-plane replacement"},
	{"MU325", Medium, nil, cluster.None, 0, "pods use a copy of /etc/hosts",
		"a host-network pod gets a copy of /etc/hosts when it starts, and keeps the old address after a control-plane node is replaced", kopsRepo + "issues/18461",
		"mount the node's /etc/hosts into the pods, or restart them after each control-plane replacement"},
	{"MU326", High, migrationStages, Unresolved, 0, "scripts or pods depend on protokube",
		"migrated nodes have no protokube, and a hook that fails can keep a node from joining", kopsRepo + "pull/18658",
		"remove the dependency on protokube before you migrate"},
	{"MU327", High, nil, cluster.None, riskToNodes, "a node has no working API address in /etc/hosts",
		"the node looks up api.internal only in /etc/hosts, so it loses the API when its last open connection closes", kopsRepo + "issues/5743",
		"add a line with the address of an API server or the load balancer and the name api.internal.CLUSTER to kOps's block in /etc/hosts, then check protokube's log"},
	{"MU328", High, migrationStages, cluster.None, 0, "DNS names depend on dns-controller",
		"nodes and host-network pods resolve these names only through gossip, so migrated nodes cannot resolve them", kopsRepo + "issues/18240",
		"before you migrate, add a record for the name to a hosted zone or to CoreDNS, and check that its clients resolve it there"},
	{"MU329", Low, nil, Unresolved, 0, "kube-system has objects left over from gossip",
		"kOps neither deletes nor updates them, so they keep the addresses of control-plane nodes that no longer exist", kopsRepo + "issues/18240",
		"check that none of your workloads uses them, and remove them with kubectl"},
	{coreDNSOnControlPlane, Medium, []Stage{ToNone}, Unresolved, actBeforeStart, "CoreDNS can run on the control plane",
		"CoreDNS answers for api.internal from its node's /etc/hosts, which without gossip has 127.0.0.1 on a control-plane node", kopsRepo + "issues/11199",
		"have those pods use kubernetes.default.svc, or keep CoreDNS on the workers with spec.kubeDNS.affinity"},

	{"MU402", High, nil, cluster.None, 0, "nodes run unmaintained gossip code",
		"protokube contains weaveworks/mesh (last changed in November 2019) and a fork of memberlist without the fixes of July 2026", kopsRepo + "pull/18653",
		"migrate to None, which removes protokube; muster audit --node lists the affected binaries on a node"},

	{"MU501", Critical, newNodes, Unresolved, riskToNodes | brokenNodes, "a new node would not join",
		"running nodes look healthy, but the next instance that is launched never becomes a Node", kopsRepo + "issues/18461",
		"fix this before any node is replaced or added; muster explain MU501 has the fix for each cause"},
	{"MU502", High, newNodesAndMigration, Unresolved, riskToNodes, "it is unknown whether a new node would join",
		"a requirement that could not be checked may not be met", kopsRepo + "issues/18461",
		"give the audit access to what it could not read; muster iam operator-policy prints the AWS permissions"},
	{"MU503", Critical, kops137, cluster.Hybrid, riskToNodes | brokenNodes, "a reboot would make a running node lose the API, at once or later",
		"after a reboot the node either finds no API server, or looks healthy but never learns the address of a new control-plane node", kopsRepo + "pull/15145",
		"do not reboot the node; restore what is missing, or replace the node"},
	{"MU504", Low, nil, cluster.Hybrid, 0, "it is unknown whether a running node would reach the API after a reboot",
		"a requirement that could not be checked may not be met", kopsRepo + "pull/15145",
		"give the audit access to what it could not read; through the cluster's API it reads cloud-init's log on a node"},
	{"MU505", High, newNodesAndMigration, Unresolved, 0, "a load balancer port has no healthy target",
		"nodes need both the API server and kops-controller, and each port has its own health check", kopsRepo + "issues/10139",
		"find out why the targets of that port fail the health check"},
	{"MU506", High, nil, cluster.Hybrid, 0, "cloud-init rewrites /etc/hosts at every boot",
		"the rewrite removes api.internal, and without gossip nothing restores it, so a rebooted worker stays NotReady", "https://cloudinit.readthedocs.io/en/latest/reference/modules.html#update-etc-hosts",
		"use muster migrate, which adds a boothook before nodes are replaced; or add it yourself (muster explain MU506)"},

	{"MU601", High, nil, cluster.None, 0, "the API uses a Classic Load Balancer",
		"on AWS, hybrid and None need an NLB, which has another address", kopsRepo + "pull/14499",
		"the plan creates an NLB beside it; give every client the new address before you approve the last step, which deletes it"},
	{"MU602", High, migrationStages, Unresolved, 0, "the API has no load balancer",
		"kOps accepts None without a load balancer, but then gives workers no API address", kopsRepo + "issues/14711",
		"add one: muster migrate NAME --create-balancer. Or install muster-agent on the nodes instead: muster migrate NAME --endpoints list"},
	{"MU603", Medium, nil, Unresolved, 0, "the cluster has only one control-plane node",
		"the API is down for some minutes whenever that node is replaced", kopsRepo + "issues/18240",
		"announce the API downtime, or first grow the control plane and etcd to three nodes"},
	{"MU604", High, noneAndLater, Unresolved, 0, "the cluster has instance groups of role APIServer",
		"kOps does not support that role in DNS mode None", kopsRepo + "issues/18240",
		"add control-plane capacity, delete these instance groups, and " + removeAPIServerNodes},
	{"MU605", Medium, kops137, Unresolved, 0, "the spec has gossip fields",
		"kOps 1.37 refuses these fields, even if they are empty", kopsRepo + "pull/18601",
		"delete the fields once no node uses gossip"},
	{"MU606", Medium, nil, Unresolved, 0, "Terraform manages the cluster's resources",
		"kops reconcile does not support Terraform, and kOps up to 1.36.2 leaves the API addresses out of the Terraform that it generates, so new workers cannot join", kopsRepo + "pull/18789",
		"migrate with Terraform: muster migrate NAME --via terraform. Up to kOps 1.36.2, run muster patch terraform before any terraform apply of your own"},
	{"MU607", High, noneAndLater, Unresolved, 0, "the spec is not compatible with DNS mode None",
		"kOps either refuses the spec, or accepts it and creates nodes that cannot reach the API", kopsDocs,
		"change the field that the finding names"},
	{"MU608", Critical, migrationStages, cluster.None, 0, "kOps 1.36 removes credentials that workers need",
		"without a load balancer workers still use gossip, which needs cloud credentials that kOps 1.36 no longer gives them on this cloud", kopsRepo + "pull/18354",
		"add spec.api.loadBalancer before you upgrade kOps"},
	{"MU609", High, newNodesAndMigration, Unresolved, 0, "the load balancer terminates TLS",
		"with sslCertificate, port 443 serves a certificate that kubelets do not trust, and does not pass on their client certificates", kopsRepo + "blob/v1.36.2/docs/cluster_spec.md",
		"remove sslCertificate and sslPolicy, update the cluster with its current kOps, and export the kubeconfig again"},
	{accessLogEnds, Medium, migrationStages, Unresolved, 0, "the API's access log ends",
		"an NLB logs only the listeners that terminate TLS, which those of the API must not do", "https://docs.aws.amazon.com/elasticloadbalancing/latest/network/enable-access-logs.html",
		"turn on VPC Flow Logs or the API server's audit log if you need a record of the clients, and accept this finding"},

	{"MU700", High, []Stage{ToNone}, Unresolved, 0, "no safe plan exists",
		"every order of steps would put nodes at risk", kopsRepo + "issues/18240",
		"run muster plan for the details"},
	{specRefused, High, migrationAndLater, Unresolved, 0, "kOps refuses the spec",
		"a migration is also an upgrade to kOps 1.36, and stops halfway if kops update cluster fails", "https://kops.sigs.k8s.io/releases/1.36-notes/",
		"change the field that the finding names"},
	{specBreaks, High, migrationAndLater, Unresolved, 0, "nodes or add-ons break after the upgrade",
		"kOps accepts the spec, so the error shows only on a new node", "https://kops.sigs.k8s.io/releases/1.36-notes/",
		"change the field that the finding names"},
	{"MU704", High, migrationStages, Unresolved, 0, "a Kubernetes version change is pending",
		"a migration applies the whole spec and replaces workers first, so their kubelets would be newer than the API server", "https://kubernetes.io/releases/version-skew-policy/",
		"apply the version first with the kOps that last updated the cluster, or revert it"},
	{"MU705", Low, nil, Unresolved, actBeforeStart | unappliedByRun, "the spec has unapplied changes",
		"every update applies the whole spec, so a migration rolls these changes out, too", kopsDocs + "operations/updates_and_upgrades/",
		"if they are not intended, revert them with kops edit"},
	{"MU706", High, migrationStages, Unresolved, 0, "kOps or Kubernetes is too old to migrate",
		"kOps 1.36 refuses Kubernetes before 1.31, and each older kOps runs only a few versions of Kubernetes", kopsDocs + "operations/updates_and_upgrades/",
		"follow the upgrade path that muster audit cluster prints"},
	{"MU707", High, []Stage{ToHybrid, ToNone, ToKops137}, Unresolved, 0, "an instance group's image cannot boot",
		"the migration replaces every instance, and a control-plane node is terminated before its replacement boots", kopsRepo + "blob/v1.36.2/docs/operations/images.md",
		"set spec.image to a supported image, then update the cluster and roll the instance group with its current kOps"},
	{"MU708", High, migrationStages, Unresolved, 0, "the cloud would not create a machine",
		"outside AWS a machine is deleted before its replacement is created, so the cluster would lose that node", kopsRepo + "pull/17917",
		"raise the quota, or choose another spec.machineType or spec.image"},
	{"MU710", High, migrationStages, Unresolved, numerous, "a PodDisruptionBudget blocks a drain",
		"a migration drains every node that it replaces, and stops at a pod that cannot be evicted", "https://kubernetes.io/docs/tasks/run-application/configure-pdb/",
		"add a replica, or relax the budget"},
	{"MU711", High, migrationStages, Unresolved, causedByRoll, "too few free IP addresses",
		"a worker's replacement is launched before the worker is terminated, and a new NLB needs 8 addresses in each subnet",
		"https://docs.aws.amazon.com/elasticloadbalancing/latest/network/availability-zones.html",
		"free up addresses, or use other subnets"},
	{"MU712", Medium, nil, Unresolved, 0, "no usable etcd backup",
		"the migration replaces every control-plane node, and only a backup restores etcd if a volume or the quorum is lost", kopsDocs + "operations/etcd_backup_restore_encryption/",
		"find out why etcd-manager takes none"},
	{"MU713", High, migrationStages, Unresolved, 0, "suspended scaling processes",
		"a migration terminates instances, and relies on their Auto Scaling group to replace them", "https://docs.aws.amazon.com/autoscaling/ec2/userguide/as-suspend-resume-processes.html",
		"resume the processes, and remove them from spec.suspendProcesses"},
	{"MU714", Medium, nil, Unresolved, actBeforeStart, "the cluster does not validate",
		"a migration replaces no working node while validation fails, and stops after --join-timeout", kopsDocs + "cli/kops_validate_cluster/",
		"fix what kops validate cluster reports, or exempt a pod from the run's validation with --ignore-pod NAMESPACE/NAME"},
	{"MU715", High, migrationStages, Unresolved, causedByRoll, "every node of an instance group is cordoned",
		"a migration runs a pod on one schedulable node of each worker instance group to verify that it can reach the API",
		"https://kubernetes.io/docs/concepts/architecture/nodes/#manual-node-administration",
		"uncordon one of its nodes with kubectl uncordon, or scale the group to zero"},
	{etcdWouldBeReplaced, Critical, migrationStages, Unresolved, 0, "etcd-manager would replace etcd's data",
		"etcd-manager discards the data if its marker is missing after an update, or if a new leader finds a queued restore", kopsRepo + "issues/16416",
		"write the marker before any update, or cancel the restore"},
	{etcdVolumeUncertain, High, []Stage{ToNone}, Unresolved, 0, "a new control-plane node could attach the wrong etcd volume",
		"etcd-manager attaches the first free volume with the right tags, so a copy takes the cluster back to the time when it was made", kopsRepo + "issues/8069",
		"leave the tags of each member on exactly one volume"},
	{keyAccessLost, High, migrationStages, Unresolved, 0, "the control plane loses its use of KMS keys",
		"the first update changes the role of all control-plane nodes at once, and an API server whose KMS plugin is denied cannot read Secrets", kopsRepo + "issues/17366",
		"allow kms:Decrypt and kms:Encrypt in spec.additionalPolicies"},
	{VolumeOnNode, High, migrationStages, Unresolved, numerous, "a PersistentVolume is on a node's own disk",
		"the migration replaces every node, and no rollback brings back the data on its disks", "https://kubernetes.io/docs/concepts/storage/volumes/#local",
		"move the data to a volume that outlives its node, or accept this finding if the data can be lost"},

	{"MU720", High, migrationStages, Unresolved, 0, "a Karpenter group cannot be migrated as it is",
		"Karpenter launches nodes from a copy of kOps's nodeup script; unless Muster can replace that copy, new nodes do not join after the update", kopsDocs + "operations/karpenter/",
		"see muster explain MU720"},
	{"MU721", High, migrationStages, Unresolved, 0, "instances that Muster cannot replace",
		"every node has to be replaced; a node that still uses gossip loses the API when the control plane is replaced", kopsDocs + "instance_groups/",
		"move their pods to an instance group with an Auto Scaling group, and remove them for the migration"},
	{MirrorNeedsAssets, Medium, nil, Unresolved, actBeforeStart, "a mirror needs the assets of the new kOps",
		"kOps does not check a mirror for images, and its first update points the running add-ons at new ones", kopsDocs + "operations/asset-repository/",
		"copy them with the kOps that migrates"},
	{groupSetting, High, migrationStages, Unresolved, 0, "a setting of an Auto Scaling group would stop the run",
		"kOps neither compares nor resets a group's health check type, or the launch template version that it names", "https://docs.aws.amazon.com/autoscaling/ec2/userguide/health-checks-overview.html",
		"change the setting for the time of the run"},
	{probePodsRefused, High, migrationStages, Unresolved, 0, "the API server refuses Muster's probe pods",
		"a migration tests each new path with pods in kube-system before a node depends on it", "https://kubernetes.io/docs/reference/access-authn-authz/admission-controllers/",
		"exempt the pods in kube-system that have the label app.kubernetes.io/managed-by=muster from that policy"},
	{roleIsFull, High, migrationStages, Unresolved, 0, "the inline policies of an IAM role would be too large",
		"IAM would refuse Muster's temporary policy, or kOps's new one in the middle of an update", "https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_iam-quotas.html",
		"move statements from spec.additionalPolicies to a managed policy, name that in spec.externalPolicies, and apply this with your current kOps"},
	{webhookDeadlocks, High, migrationStages, Unresolved, 0, "a webhook would stop new pods for good",
		"a webhook that fails closed refuses what it covers while it cannot be reached, also the pods that would make it reachable", webhookPractices,
		"exempt the namespaces of those pods from the webhook"},
	{webhookIsARisk, Medium, nil, Unresolved, actBeforeStart | aboutPods, "a webhook may stop new pods",
		"a webhook that fails closed refuses what it covers while it cannot be reached, also the pods that would make it reachable", webhookPractices,
		"exempt the namespaces of those pods from the webhook"},
	{budgetBlocksToday, Medium, nil, Unresolved, actBeforeStart | aboutPods, "a PodDisruptionBudget allows no eviction today",
		"a drain waits for the budget, and the run stops after --drain-timeout with only some nodes replaced", "https://kubernetes.io/docs/tasks/run-application/configure-pdb/",
		"get the pods that are not ready healthy, and see that something moves the others; otherwise the run stops after --drain-timeout"},
	{instanceProtected, High, migrationStages, Unresolved, 0, "an instance has termination protection",
		"EC2 refuses to terminate the instance, and its node has been drained by then", "https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/Using_ChangingDisableAPITermination.html",
		"turn termination protection off"},

	{objectMissing, Critical, newNodesAndMigration, Unresolved, riskToNodes | brokenNodes, "the state store lacks an object that nodes read at boot",
		"running nodes look healthy, but the replacement of a control-plane node would not boot", kopsDocs + "boot-sequence/",
		"write the object again, or restore it"},
	{addonMismatch, High, migrationStages, Unresolved, 0, "an add-on manifest does not match the bootstrap channel",
		"the control plane records the channel's hash whichever manifest it applied, and then never applies the right one", kopsDocs + "contributing/addons/",
		"write the channel and its manifests together, then have the add-ons applied again"},
	{addonNotApplied, High, nil, Unresolved, actBeforeStart, "the add-ons in the cluster differ from those in the state store",
		"the control plane has recorded them as applied, so no update of this kOps release changes them", kopsDocs + "contributing/addons/",
		"remove the add-ons' annotations from the namespace kube-system"},
	{keysDiffer, Critical, migrationStages, Unresolved, brokenNodes, "a key, a secret or an etcd volume is not the one that the nodes use",
		"new nodes would not work with the running ones, and a rollback could not undo that", kopsDocs + "operations/rotate-secrets/",
		"restore it from an earlier object version or a backup"},

	{specReverted, Critical, migrationAndLater, Unresolved, 0, "the spec was reverted after a migration",
		"the next kops update cluster undoes the migration, whatever it is run for", kopsDocs + "gossip/",
		"restore the spec, also in git or in terraform-provider-kops, before the next update"},

	{harmfulDrift, High, migrationStages, Unresolved, 0, "an update would make a change that the migration does not need",
		"every kops update cluster undoes what was changed by hand, at once and for all nodes, and a rollback does not bring that back", kopsRepo + "issues/6333",
		"put today's state into the spec"},
	{harmlessDrift, Low, nil, Unresolved, actBeforeStart, "an update would make a harmless change that the migration does not need",
		"every kops update cluster applies the whole spec, and a rollback does not undo that", kopsDocs + "operations/updates_and_upgrades/",
		"nothing, unless you want to keep today's state; then put it into the spec"},
	{lostPermissions, Low, nil, Unresolved, partOfMigration, "the migration removes IAM permissions",
		"a pod that uses its node's role loses them at once, on every node", kopsRepo + "pull/18354",
		"if a pod needs one through its node's role, allow it in spec.additionalPolicies first"},
	{harmfulOwn, High, migrationStages, Unresolved, 0, "the migration itself would widen access or remove a setting",
		"nobody has changed the resource by hand, but kOps builds it differently with an NLB, with DNS mode None or in its new release", kopsDocs + "cluster_spec/#api",
		"accept the change if the cluster can live with it"},
	{addonIsStuck, Medium, migrationStages, Unresolved, actBeforeStart, "kOps cannot apply an add-on",
		"a run waits for the add-ons, and a control-plane node of kOps 1.36 fails validation until it has applied all of them", kopsRepo + "issues/16046",
		"remove the cause, and wait until kOps has applied the add-on"},

	{PodIsLost, High, migrationStages, Unresolved, aboutOneWorkload, "nothing creates a pod again",
		"a drain deletes a pod without a controller, and no rollback brings it back", "https://kubernetes.io/docs/concepts/workloads/pods/#working-with-pods",
		"give the pod a controller, or let it be deleted for good with --ignore-pod WORKLOAD"},
	{volumeInZone, Medium, migrationStages, Unresolved, actBeforeStart | aboutPods, "a volume's zone may get no new node",
		"a pod stays Pending if no node in the zone of its volume has room for it", "https://kubernetes.io/docs/setup/best-practices/multiple-zones/",
		"add an instance group that has only that zone, or give the group as many nodes as it has zones"},
	{nodeSettingMayBeLost, Medium, nil, Unresolved, actBeforeStart | aboutPods, "new nodes may lack a label or a taint that pods rely on",
		"a new node gets the labels and taints of its instance group, and not those of the node that it replaces", kopsDocs + "labels/",
		"put it into the spec of the instance group"},
	{DataOnNode, High, migrationStages, Unresolved, aboutOneWorkload, "a pod keeps data on its node's own disk",
		"the pod starts empty on a new node, and no rollback brings back the old node's disks", "https://kubernetes.io/docs/concepts/storage/volumes/#hostpath",
		"move the data to a volume that outlives its node, or accept this finding if the data can be lost"},
	{NextPodRefused, High, migrationStages, Unresolved, aboutOneWorkload | actBeforeStart | causedByRoll, "a running workload could not create its pod again",
		"a migration replaces every pod, and stops at a workload that would not come back", "https://kubernetes.io/docs/reference/using-api/api-concepts/#dry-run",
		"restore what the pod needs, or give the workload up with --ignore-pod WORKLOAD"},
	{PodIsAwaited, Medium, nil, Unresolved, aboutOneWorkload | actBeforeStart, "a drain waits for a pod to finish",
		"an eviction would end its work for good, so the run waits for --drain-timeout, and then stops", "https://kubernetes.io/docs/concepts/workloads/controllers/job/",
		"let it finish first, pass a longer --drain-timeout, or give its work up with --ignore-pod 'WORKLOAD'"},
	{MoveIsSlow, Medium, nil, Unresolved, aboutOneWorkload | actBeforeStart, "a pod needs longer to move than a drain may take",
		"the run stops when a drain has taken --drain-timeout", "https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/#pod-termination",
		"shorten that time, or pass a longer --drain-timeout"},
	{MoveIsStuck, Medium, nil, Unresolved, aboutOneWorkload | actBeforeStart, "a drain cannot move a pod",
		"the run stops at that pod's node, however long it may wait", "https://kubernetes.io/docs/tasks/administer-cluster/safely-drain-node/",
		"repair the controller of the finalizer, or the pods that are not ready; if the workload may lack more pods, pass --ignore-pod WORKLOAD"},
	{DownWithNode, High, nil, Unresolved, aboutOneWorkload | actBeforeStart, "an application is down or lacks pods while a node is replaced",
		"without a surge, a node is terminated before its replacement starts", kopsDocs + "operations/rolling-update/#maxsurge",
		"add a worker that can take over, or on AWS set rollingUpdate.maxSurge to 1"},

	{instanceSettingMayBeLost, Medium, nil, Unresolved, actBeforeStart | aboutPods, "new nodes may lack what was attached to an instance",
		"a new instance gets what its launch template and its Auto Scaling group have, and nothing of the instance that it replaces", kopsDocs + "instance_groups/",
		"put it into the spec of the instance group"},
	{noRoutes, High, migrationStages, Unresolved, 0, "new nodes get no route for their pods",
		"with kubenet, some versions of AWS's cloud controller write no route once two exist, and a node without one has no pod network", kops.RouteBugURL,
		"set spec.cloudControllerManager.image to a version with the fix, and update the cluster with its current kOps"},
	{adminPolicyDropped, High, migrationAndLater, Unresolved, numerous, "Calico stops enforcing a network policy",
		"Calico 3.32 ignores AdminNetworkPolicies and BaselineAdminNetworkPolicies, so what they deny is open from the first update on", kopsRepo + "pull/18969",
		"first create a ClusterNetworkPolicy with the same name and rules (muster explain MU776), or accept this finding if the policy can end"},
	{flagEndsBackups, High, noneAndLater, Unresolved, 0, "a feature flag of kOps ends etcd's backups",
		"with APIServerNodes, etcd-manager reaches etcd by a name that only gossip resolves, and the cluster still validates without it", kopsRepo + "pull/19170",
		removeAPIServerNodes},
}
