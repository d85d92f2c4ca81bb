// Package traffic keeps a healthy target in each load balancer of an application while workers are replaced.
//
// It knows the load balancers of Services, those that an Auto Scaling group is attached to, and those that the AWS Load Balancer
// Controller creates for Ingresses and Gateways. Three things take a target from them:
// a worker leaves its group, a Node gets the label that excludes it from the load balancers of Services, or a pod is evicted that
// alone makes its node a healthy target. A [Guard] delays each of these while it would remove the last target in use, and another is
// on its way. If none is, as for the only worker of a group that cannot surge, it delays nothing.
//
// The rules are pure functions in rules.go. The guard stores nothing: a new process reads from the cluster which targets have left.
package traffic
