package cloud

// A TargetGroup has the targets among which a load balancer of an application chooses: those of a target group, or of a Classic Load
// Balancer. A target's ID is that of an instance, or the IP address of a pod.
type TargetGroup struct {
	Name    string
	Targets []Target
}
