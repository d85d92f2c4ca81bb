// Package outage is the model of the API's outage while the only control-plane node is replaced. Its times count from the first start of
// the successor's API server.
//
// The successor cannot use the etcd volumes before the old instance has released them. Meanwhile two clocks run on it, and the API
// returns when both allow it, however early the old instance was terminated. So the outage is shortest if it is terminated as late as
// possible for one of those moments.
package outage

import "time"

const (
	// etcd-manager looks for a free volume once a minute (etcd-manager v3.0.20260707:pkg/volumes/boot.go:40). Its first look follows
	// its init containers, which take no time if their images are there. It then polls the attachment every 10 s
	// (pkg/volumes/aws/volumes.go:431), mounts it and starts etcd.
	volumeInterval = time.Minute
	firstLook      = 20 * time.Second
	etcdStart      = 15 * time.Second

	// Without etcd the API server exits after 20 s. The kubelet restarts it at once the first time, and then with a back-off that doubles
	// (Kubernetes documentation, "Pod Lifecycle").
	apiServerPatience = 20 * time.Second
	firstBackOff      = 10 * time.Second
	maxBackOff        = 5 * time.Minute
	apiServerStart    = 10 * time.Second

	// release is the time from the decision to terminate the old instance until its volumes are free: 5 s for Muster's calls, and the
	// minute that EC2 takes for an m5a.large (https://github.com/aws/karpenter-provider-aws/blob/main/designs/statefulset-disruption.md).
	// If it takes longer, the successor's next look finds the volumes.
	release = 65 * time.Second
	// healthChecks is how long the load balancer may take to find the successor healthy: two checks, 10 s apart
	// (v1.36.2:pkg/model/awsmodel/api_loadbalancer.go).
	healthChecks = 20 * time.Second
	// MaxRegistration is the longest that an NLB is reported to take until it checks a new target
	// (https://github.com/kubernetes-sigs/aws-load-balancer-controller/issues/1834). It passes while the successor boots.
	MaxRegistration = 5 * time.Minute

	// Moment is when the old instance is terminated. The volumes cannot be free a minute after the first look, and for any look after the
	// next one the kubelet's back-off is longer.
	Moment = 2*volumeInterval - release
)

// apiReturns returns when the successor's API server answers, if the volumes are free at a given time.
func apiReturns(free time.Duration) time.Duration {
	looks := (free + volumeInterval - 1) / volumeInterval
	etcd := firstLook + looks*volumeInterval + etcdStart
	start := time.Duration(0)
	for backOff := time.Duration(0); start+apiServerPatience < etcd; backOff = min(max(2*backOff, firstBackOff), maxBackOff) {
		start += apiServerPatience + backOff
	}
	return max(start, etcd) + apiServerStart
}

// Expected returns how long the API is expected to be down: if the old instance releases its volumes in time, and if it takes a
// minute longer and the load balancer is slow too.
func Expected() (usual, slow time.Duration) {
	return apiReturns(Moment+release) - Moment, apiReturns(Moment+release+volumeInterval) - Moment + healthChecks
}

// Due returns by when the API server of an instance answers if nothing is wrong, given when the instance was launched and when it got
// its volumes. The kubelet's back-off is at most two thirds of the time for which the API server has been failing.
func Due(launched, attached time.Time) time.Time {
	etcd := attached.Add(etcdStart)
	return etcd.Add(min(etcd.Sub(launched)*2/3, maxBackOff) + apiServerStart + healthChecks)
}

// WorkersRecover is how long after the API's return the workers can still be NotReady, and Services without their pods, if the old
// instance was terminated before its successor was launched. That is what kops rolling-update does
// (v1.36.2:pkg/instancegroups/instancegroups.go, drainTerminateAndWait).
//
// The successor's kube-controller-manager then runs before the load balancer sends the workers to it. After 50 s without a heartbeat
// it marks each worker and its pods as not ready (Kubernetes, pkg/controller/nodelifecycle). A kubelet corrects its pods within 10 s of
// watching them again (pkg/kubelet/status), for which its back-off is up to a minute (client-go v0.34.3:tools/cache/reflector.go:283).
// The sum is rounded up.
const WorkersRecover = 2 * time.Minute
