package kops

// A cniDaemonSet is the DaemonSet of a networking provider, if that restarts its pods when its manifest changes. Cilium's does not.
type cniDaemonSet struct {
	// percentAtOnce is its maxUnavailable; 0 means one pod.
	percentAtOnce int
	// changedBy are the releases that bring a new image.
	changedBy []Release
}

// cniDaemonSets is by the key of spec.networking, in lower case (upup/models/cloudup/resources/addons/networking.* of v1.34.0, v1.35.1,
// v1.36.2 and v1.37.0).
var cniDaemonSets = map[string]cniDaemonSet{
	"amazonvpc":  {percentAtOnce: 10, changedBy: []Release{Release135, Release136, Release137}},
	"calico":     {changedBy: []Release{Release135, Release137}},
	"flannel":    {changedBy: []Release{Release137}},
	"kuberouter": {changedBy: []Release{Release135, Release136, Release137}},
}

// CNIRestartBatches returns in how many batches a networking provider restarts its pods on some nodes, after an update from one release
// to a later one. It is 0 if the pods keep running.
func CNIRestartBatches(networking string, from, to Release, nodes int) int {
	cni := cniDaemonSets[networking]

	for _, r := range cni.changedBy {
		if from < r && r <= to {
			atOnce := max((nodes*cni.percentAtOnce+99)/100, 1) // Kubernetes rounds up
			return (nodes + atOnce - 1) / atOnce
		}
	}
	return 0
}
