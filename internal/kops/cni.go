package kops

// A cniDaemonSet is the DaemonSet of a networking provider, if that restarts its pods when its manifest changes. Cilium's does not.
type cniDaemonSet struct {
	// percentAtOnce is its maxUnavailable; 0 means one pod.
	percentAtOnce int
	// version returns the version of its image.
	version func(Patch) string
}

// cniDaemonSets is by the key of spec.networking, in lower case (upup/models/cloudup/resources/addons/networking.*).
var cniDaemonSets = map[string]cniDaemonSet{
	"amazonvpc":  {percentAtOnce: 10, version: func(p Patch) string { return p.amazonVPC }},
	"calico":     {version: func(p Patch) string { return p.calico }},
	"flannel":    {version: func(p Patch) string { return p.flannel }},
	"kuberouter": {version: func(p Patch) string { return p.kubeRouter }},
}

// CNIRestartBatches returns in how many batches a networking provider restarts its pods on some nodes, after an update from one version
// of kOps to another. It is 0 if the pods keep running.
func CNIRestartBatches(networking, from, to string, nodes int) int {
	cni, restarts := cniDaemonSets[networking]
	if !restarts || cni.version(PatchOf(from)) == cni.version(PatchOf(to)) {
		return 0
	}

	atOnce := max((nodes*cni.percentAtOnce+99)/100, 1) // Kubernetes rounds up
	return (nodes + atOnce - 1) / atOnce
}
