package access

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

const kubeSystem = "kube-system"

// The API groups that several rules have.
const (
	core      = ""
	apps      = "apps"
	admission = "admissionregistration.k8s.io"
	policy    = "policy"
	rbac      = "rbac.authorization.k8s.io"
)

// Uses returns all that Muster does for the job, beginning with what a run needs most.
func (j Job) Uses() []Use {
	all := j.reads()
	if j.Changes {
		all = append(all, j.changes()...)
	}

	slices.SortStableFunc(all, func(a, b Use) int { return int(b.Need - a.Need) })
	return all
}

// reads returns the uses of an audit and a dry run, which a migration has too.
func (j Job) reads() []Use {
	all := []Use{
		{Purpose: "validate the cluster", Need: ToStart, Rules: []Rule{
			allow("list", core, "nodes pods"),
			allow("get", core, "/readyz/etcd"),
		}},
		{Purpose: "find what blocks a drain, and the volumes that a node would take with it", Need: ToStart, Rules: []Rule{
			allow("list", policy, "poddisruptionbudgets"),
			allow("list", core, "persistentvolumes"),
		}},
		{Purpose: "find the Services that depend on gossip", Need: ToStart, Rules: []Rule{
			allow("list", core, "services"),
		}},
		{Purpose: "notice a loss of etcd's data, and read which add-ons kOps has applied", Need: ToStart, Rules: []Rule{
			// The API server counts a Namespace as an object in itself, so a Role can allow this.
			allow("get", core, "namespaces").in(kubeSystem).named(kubeSystem),
		}},
		{Purpose: "find the ConfigMaps that depend on gossip or on a Classic Load Balancer", Need: ToStart, Rules: []Rule{
			allow("get list", core, "configmaps"),
		}},
		{Purpose: "find the workloads that would stop a drain", Rules: []Rule{
			allow("get", apps, "deployments replicasets statefulsets"),
			allow("get", "batch", "jobs"),
			allow("list", "batch", "cronjobs"),
			allow("list", core, "persistentvolumeclaims"),
		}},
		{Purpose: "read the version of kops-controller", Need: ToStart, Rules: []Rule{
			allow("get", apps, "daemonsets").in(kubeSystem).named("kops-controller"),
		}},
		{Purpose: "read cloud-init's log through the kubelet", Need: ToStart, Rules: []Rule{
			allow("get", core, "nodes/proxy"),
		}},
		{Purpose: "find the admission webhooks that would block a new control plane", Need: ToStart, Rules: []Rule{
			allow("list", admission, "mutatingwebhookconfigurations validatingwebhookconfigurations"),
			allow("list", core, "namespaces"),
		}},
		{Purpose: "find the target groups of the AWS Load Balancer Controller, to keep their traffic and to tell them from manual ones", Rules: []Rule{
			allow("list", "elbv2.k8s.aws", "targetgroupbindings"),
		}},
		{Purpose: "find the network policies that a newer Calico would not enforce", Rules: []Rule{
			allow("list", "policy.networking.k8s.io", "adminnetworkpolicies baselineadminnetworkpolicies clusternetworkpolicies"),
		}},
		j.addonReads(),
	}

	if j.Karpenter {
		all = append(all, Use{Purpose: "read Karpenter's objects", Need: ToStart, Rules: []Rule{
			allow("get list", "karpenter.sh", "nodeclaims nodepools"),
			allow("get list", "karpenter.k8s.aws", "ec2nodeclasses"),
		}})
	}
	return all
}

// addonReads lists the kinds that kOps prunes, and gets the other kinds of its add-ons (v1.36.2:upup/models/cloudup/resources/addons).
func (j Job) addonReads() Use {
	secrets := append([]string{"cilium-ipsec-keys"}, secretsOfAddons[j.Cloud]...)

	return Use{Purpose: "find the edits of kOps's add-ons that an update would undo", Need: ToStart, Rules: []Rule{
		allow("get list", core, "configmaps serviceaccounts services"),
		allow("get list", apps, "daemonsets deployments statefulsets"),
		allow("get list", policy, "poddisruptionbudgets"),
		allow("get list", admission, "mutatingwebhookconfigurations validatingwebhookconfigurations"),
		allow("get list", rbac, "clusterrolebindings clusterroles rolebindings roles"),
		allow("get", core, "endpoints limitranges namespaces"),
		allow("get", "apiextensions.k8s.io", "customresourcedefinitions"),
		allow("get", "apiregistration.k8s.io", "apiservices"),
		allow("get", "cert-manager.io", "certificates issuers"),
		allow("get", "elbv2.k8s.aws", "ingressclassparams"),
		allow("get", "gateway.networking.k8s.io", "gatewayclasses"),
		allow("get", "iamauthenticator.k8s.aws", "iamidentitymappings"),
		allow("get", "networking.k8s.io", "ingressclasses"),
		allow("get", "node.k8s.io", "runtimeclasses"),
		allow("get", "scheduling.k8s.io", "priorityclasses"),
		allow("get", "snapshot.storage.k8s.io", "volumesnapshotclasses"),
		allow("get", "storage.k8s.io", "csidrivers storageclasses"),
		allow("get", core, "secrets").in(kubeSystem).named(secrets...),
	}}
}

// secretsOfAddons are the Secrets in the manifests of each cloud's add-ons. The state store has their values too.
var secretsOfAddons = map[cluster.Cloud][]string{
	cluster.Azure:        {"azure-cloud-provider"},
	cluster.DigitalOcean: {"digitalocean"},
	cluster.Hetzner:      {"hcloud", "hcloud-csi"},
	cluster.OpenStack:    {"openstack-project"},
	cluster.Scaleway:     {"scaleway-secret"},
}

// changes returns the uses that a migration and its rollback add.
func (j Job) changes() []Use {
	all := []Use{
		{Purpose: "drain nodes", Need: ToReplaceNodes, Rules: []Rule{
			allow("patch", core, "nodes"),
			allow("create", core, "pods/eviction"),
		}},
		{Purpose: "follow a drain", Need: ToStart, Rules: []Rule{
			allow("get", core, "nodes pods"),
		}},
		{Purpose: "test the network with probe pods, and restart the pods of add-ons", Need: ToStart, Rules: []Rule{
			allow("create delete", core, "pods").in(kubeSystem),
			allow("list", core, "events").in(kubeSystem),
		}},
		{Purpose: "probe etcd and kops-controller, and read gossip records", Need: ToStart, Rules: []Rule{
			allow("create", core, "pods/portforward").in(kubeSystem),
		}},
		{Purpose: "wait for kOps's add-ons", Need: ToStart, Rules: []Rule{
			allow("list", apps, "daemonsets deployments").in(kubeSystem),
		}},
		{Purpose: "stop an old pod that blocks the rollout of an add-on", Need: ToStart, Rules: []Rule{
			allow("list patch", apps, "replicasets").in(kubeSystem),
		}},
		{Purpose: "move dns-controller to a restored node in a rollback", Need: ToStart, Rules: []Rule{
			allow("get patch", apps, "deployments").in(kubeSystem).named("dns-controller"),
		}},
		{Purpose: "forward ports through a proxy that allows only WebSockets", Need: ToStart, Rules: []Rule{
			allow("get", core, "pods/portforward").in(kubeSystem),
		}},
		{Purpose: "measure the API's availability from workers, with --probe-image", Need: ToStart, Rules: []Rule{
			allow("deletecollection", core, "pods").in(kubeSystem),
			allow("get", core, "pods/log").in(kubeSystem),
		}},
		{Purpose: "tell why an evicted pod is missing", Need: ToStart, Rules: []Rule{
			allow("get", apps, "daemonsets deployments replicasets statefulsets"),
			allow("get", "batch", "jobs"),
			allow("get", core, "replicationcontrollers"),
			allow("list", core, "events"),
		}},
		{Purpose: "start a Deployment's new pod before the old one stops", Rules: []Rule{
			allow("patch", core, "pods"),
			allow("list", core, "persistentvolumeclaims"),
		}},
		// Muster also asks whether the Secrets of a pod exist. RBAC cannot allow that without their values, so it is left to the trial pod.
		{Purpose: "try a workload's next pod before the present one is evicted", Rules: []Rule{
			allow("create delete", core, "pods"),
			allow("get", core, "configmaps persistentvolumeclaims"),
			allow("get list", "batch", "cronjobs"),
		}},
		{Purpose: "put back a broken pod whose disruption budget refuses an eviction", Need: ToStart, Rules: []Rule{
			allow("delete", core, "pods"),
		}},
		// RBAC cannot allow a dry run alone, so this leaves out what is outside kube-system, and the roles.
		{Purpose: "try the add-ons' next manifests in a server-side dry run, and make kept edits again", Need: ToStart, Rules: []Rule{
			allow("patch", core, "configmaps serviceaccounts services").in(kubeSystem),
			allow("patch", apps, "daemonsets deployments statefulsets").in(kubeSystem),
			allow("patch", policy, "poddisruptionbudgets").in(kubeSystem),
		}},
	}

	all = append(all, j.changesOfCloud()...)
	if !j.LeavesDNSController && !kops.On(j.Cloud).UpdatesAllRoles {
		all = append(all, dnsControllerChanges...)
	}
	if j.Karpenter {
		all = append(all, karpenterChanges)
	}
	if j.FloatingIPs {
		all = append(all, floatingIPChanges...)
	}
	return all
}

func (j Job) changesOfCloud() (all []Use) {
	if kops.On(j.Cloud).ReusesNames {
		all = append(all, Use{Purpose: "delete a Node whose name the next machine gets", Need: ToStart, Rules: []Rule{
			allow("delete", core, "nodes"),
		}})
	}
	if j.Cloud == cluster.Hetzner { // see [kops.ChangesSelectors]
		all = append(all, Use{Purpose: "replace the add-ons whose selectors change", Need: ToStart, Rules: []Rule{
			allow("get delete", apps, "deployments").in(kubeSystem).named("hcloud-cloud-controller-manager", "hcloud-csi-controller"),
			allow("get delete", apps, "daemonsets").in(kubeSystem).named("hcloud-csi-node"),
		}})
	}
	return all
}

var dnsControllerChanges = []Use{
	{Purpose: "keep dns-controller during the migration, and then remove it", Need: ToStart, Rules: []Rule{
		allow("get patch delete", apps, "deployments").in(kubeSystem).named("dns-controller"),
		allow("get patch delete", core, "serviceaccounts").in(kubeSystem).named("dns-controller"),
		allow("get patch delete", rbac, "clusterrolebindings clusterroles").named("kops:dns-controller"),
		allow("patch", core, "namespaces").in(kubeSystem).named(kubeSystem),
	}},
	// The rules are those of v1.35.1 and v1.36.2:upup/models/cloudup/resources/addons/dns-controller.addons.k8s.io. The core group has no
	// resource "ingress", but Kubernetes compares the rules as they are written.
	{
		Purpose: "label dns-controller's ClusterRole, which only a user with that role's permissions may do", Need: ToStart,
		heldFor: allow("escalate bind", rbac, "clusterroles").named("kops:dns-controller"),
		Rules: []Rule{
			allow("get list watch", core, "endpoints ingress nodes pods services"),
			allow("get list watch", "networking.k8s.io", "ingresses"),
		},
	},
}

var karpenterChanges = Use{Purpose: "replace Karpenter's nodes", Need: ToStart, Rules: []Rule{
	allow("create delete", "karpenter.sh", "nodeclaims"),
	allow("patch delete", "karpenter.sh", "nodepools"),
	allow("patch delete", "karpenter.k8s.aws", "ec2nodeclasses"),
}}

var floatingIPChanges = []Use{
	{Purpose: "run the DaemonSet that assigns the floating IPs, and let nodes read the API's EndpointSlice", Need: ToStart, Rules: []Rule{
		allow("create", apps, "daemonsets").in(kubeSystem), // which RBAC cannot restrict to a name
		allow("get update delete", apps, "daemonsets").in(kubeSystem).named("muster-address"),
		allow("get create patch delete", rbac, "rolebindings roles").in("default").named("muster-agent"),
	}},
	{
		Purpose: "create the nodes' Role, which only a user with that role's permissions may do", Need: ToStart,
		heldFor: allow("escalate bind", rbac, "roles").in("default").named("muster-agent"),
		Rules: []Rule{
			allow("list watch", "discovery.k8s.io", "endpointslices").in("default"),
		},
	},
}
