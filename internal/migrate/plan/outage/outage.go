// Package outage is the model of the outage while the only control-plane node is replaced. Its times count from the first start of the
// successor's API server.
//
// The successor cannot use the etcd volumes before the old instance has released them. Meanwhile its API server, scheduler and controller
// manager exit again and again, and the kubelet waits longer before each restart. So the old instance is terminated as soon as it is drained,
// and a successor that has waited for long is replaced.
package outage

import "time"

const (
	// etcd-manager looks for a free volume once a minute (etcd-manager v3.0.20260707:pkg/volumes/boot.go:40). Its first look follows
	// its init containers, which take no time if their images are there. It then polls the attachment every 10 s
	// (pkg/volumes/aws/volumes.go:431), mounts it and starts etcd.
	volumeInterval = time.Minute
	firstLook      = 20 * time.Second
	etcdStart      = 15 * time.Second

	// Without etcd the API server gives up after 20 s, and has exited a second later.
	apiServerPatience = 20 * time.Second
	apiServerRun      = apiServerPatience + time.Second
	apiServerStart    = 10 * time.Second

	// The scheduler and the controller manager exit if the API does not answer their first request within 10 s, and at once if it refuses
	// the connection (k8s.io/apiserver v0.34.3:pkg/server/options/authentication.go, ApplyTo). They then wait for the old leader's lease.
	schedulerPatience = 10 * time.Second
	leaderElection    = 17 * time.Second

	// calls is the time from the decision to terminate the old instance until EC2 has accepted that.
	calls = 5 * time.Second
	// EC2 takes a minute to release the volumes of an m5a.large
	// (https://github.com/aws/karpenter-provider-aws/blob/main/designs/statefulset-disruption.md). The upper bound is an assumption. A run
	// journals the real time.
	usualRelease = time.Minute
	slowRelease  = 90 * time.Second

	// healthChecks is how long the load balancer may take to find the successor healthy: two checks, 10 s apart
	// (v1.36.2:pkg/model/awsmodel/api_loadbalancer.go).
	healthChecks = 20 * time.Second
	// MaxRegistration is the longest that an NLB is reported to take until it checks a new target
	// (https://github.com/kubernetes-sigs/aws-load-balancer-controller/issues/1834). It passes while the successor boots.
	MaxRegistration = 5 * time.Minute

	// MaxWait is the longest that a successor may have waited when the old instance is terminated. After a longer wait, the API server may
	// miss etcd at its sixth start, and the seventh comes three minutes later.
	MaxWait = 2 * time.Minute
	// AddonDrain is the part of that wait which is kept for the eviction of the add-ons that have no other node.
	AddonDrain = time.Minute
)

// The kubelet restarts a container at once the first time, and then with a back-off that doubles (Kubernetes documentation, "Pod Lifecycle").
const (
	firstBackOff = 10 * time.Second
	// DefaultMaxBackOff is the kubelet's own limit of that back-off.
	DefaultMaxBackOff = 5 * time.Minute
	// ShortMaxBackOff is the limit that kOps sets on the control plane, with recent versions of Kubernetes.
	ShortMaxBackOff = time.Minute
)

// A container is one that the kubelet restarts.
type container struct{ start, backOff, maxBackOff time.Duration }

// restart advances to the container's next start, after it has run for some time.
//
// The kubelet sleeps for what is left of the back-off, or a minute if that is less, and adds up to half to each sleep
// (Kubernetes v1.36.0:pkg/kubelet/pod_workers.go:1533). The model takes the mean.
func (c *container) restart(ran time.Duration) {
	const noticing, starting = 1500 * time.Millisecond, time.Second

	waited := noticing
	for waited < c.backOff {
		waited += min(c.backOff-waited, time.Minute) * 5 / 4
	}

	c.start += ran + waited + starting
	c.backOff = min(max(2*c.backOff, firstBackOff), c.maxBackOff)
}

// boot returns when the successor's API server answers and when its scheduler leads, if the volumes are free at a given time.
func boot(free, maxBackOff time.Duration) (answers, schedules time.Duration) {
	look := firstLook
	for look < free {
		look += volumeInterval
	}
	etcd := look + etcdStart

	type run struct{ from, to time.Duration }
	var runs []run
	api := container{maxBackOff: maxBackOff}
	for api.start+apiServerPatience < etcd {
		runs = append(runs, run{api.start, api.start + apiServerRun})
		api.restart(apiServerRun)
	}
	answers = max(api.start, etcd) + apiServerStart

	scheduler := container{maxBackOff: maxBackOff}
	for scheduler.start < max(api.start, answers-schedulerPatience) {
		ran := time.Second
		for _, r := range append(runs, run{api.start, answers}) {
			if r.from <= scheduler.start && scheduler.start < r.to {
				ran = min(schedulerPatience, r.to-scheduler.start)
			}
		}
		scheduler.restart(ran)
	}

	return answers, max(scheduler.start, answers) + leaderElection
}

// An Estimate has times from the termination of the old instance.
type Estimate struct {
	// ShortestAPI and LongestAPI bound the time until clients have the API again.
	ShortestAPI, LongestAPI time.Duration
	// Scheduling is the longest time until pods are scheduled again.
	Scheduling time.Duration
}

// Expected returns the range of the outage over all lengths of the drain, unless the old instance is slow to shut down. maxBackOff is the
// limit of the successor's kubelet.
func Expected(maxBackOff time.Duration) Estimate {
	e := Estimate{ShortestAPI: time.Hour}
	for wait := time.Duration(0); wait <= MaxWait; wait += time.Second {
		terminated := wait + calls

		answers, _ := boot(terminated+usualRelease, maxBackOff)
		e.ShortestAPI = min(e.ShortestAPI, answers+healthChecks-terminated)

		answers, schedules := boot(terminated+slowRelease, maxBackOff)
		e.LongestAPI = max(e.LongestAPI, answers+healthChecks-terminated)
		e.Scheduling = max(e.Scheduling, schedules-terminated)
	}

	return e
}

// Due returns by when the API server of an instance answers if nothing is wrong, given when the instance was launched and when it got
// its volumes. The kubelet's back-off is at most two thirds of the time for which the API server has been failing.
func Due(launched, attached time.Time) time.Time {
	const longestJitter = 30 * time.Second

	etcd := attached.Add(etcdStart)
	return etcd.Add(min(etcd.Sub(launched)*2/3, DefaultMaxBackOff+longestJitter) + apiServerStart + healthChecks)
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
