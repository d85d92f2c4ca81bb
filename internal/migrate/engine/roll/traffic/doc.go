// Package traffic keeps the healthy targets of the applications' load balancers while workers are replaced.
//
// It knows the load balancers of Services, those that an Auto Scaling group is attached to, and those that the AWS Load Balancer
// Controller creates for Ingresses and Gateways. Three things take a target from them:
// a worker leaves its group, a Node gets the label that excludes it from the load balancers of Services, or a pod is evicted that
// alone makes its node a healthy target. A [Guard] delays each of these while the target that takes its place is on its way. If none is, as
// for a group that cannot surge, or for pods that end up on fewer nodes, it delays nothing.
//
// The rules are pure functions: count.go keeps the number of targets, and rules.go waits for more kinds of successors before the last target
// leaves. The guard stores nothing: a new process reads from the cluster which targets have left.
package traffic
