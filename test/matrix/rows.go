package matrix

import "github.com/muster-dev/muster/internal/cluster"

// Rows has every order of steps that an ordinary cluster gets, and every cloud. The slowest rows are first, so that none of them ends up
// running alone.
//
// No row begins with kOps 1.34, of which these tests have no binary. Muster tells the operator of such a cluster so.
var Rows = []Row{
	{
		Name: "terraform-classic-1.35-1.36", Cloud: cluster.AWS, Balancer: Classic, Terraform: true, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 1,
		Steps: "make-balancer expose prove set-none update-workers canary roll-workers update-control-plane remove-dns-controller roll-control-plane narrow scrub drop-classic",
	},
	{
		Name: "terraform-classic-1.35-1.37", Cloud: cluster.AWS, Balancer: Classic, Terraform: true, FirstKops: "1.35", LastKops: "1.37", ControlPlaneNodes: 1,
		Steps: "make-balancer set-none expose prove update-workers canary roll-workers update-control-plane remove-dns-controller roll-control-plane narrow scrub drop-classic",
	},
	{
		Name: "terraform-nlb-1.35-1.36", Cloud: cluster.AWS, Balancer: NLB, Terraform: true, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 3,
		Steps: "expose prove set-none update-workers canary roll-workers update-control-plane remove-dns-controller roll-control-plane narrow scrub",
	},
	{
		Name: "terraform-nlb-1.35-1.37", Cloud: cluster.AWS, Balancer: NLB, Terraform: true, FirstKops: "1.35", LastKops: "1.37", ControlPlaneNodes: 1,
		// kOps 1.37 then gives the workers' role no policy at all.
		Flags: []string{"--set=spec.iam.allowContainerRegistry=false"}, With: "no access to ECR",
		Steps: "set-none expose prove update-workers canary roll-workers update-control-plane remove-dns-controller roll-control-plane narrow scrub",
	},
	{
		Name: "terraform-nlb-1.36-1.36", Cloud: cluster.AWS, Balancer: NLB, Terraform: true, FirstKops: "1.36", LastKops: "1.36", ControlPlaneNodes: 1,
		Steps: "prove set-none update-workers canary roll-workers update-control-plane remove-dns-controller roll-control-plane scrub",
	},
	{
		Name: "terraform-none-1.36-1.37", Cloud: cluster.AWS, Balancer: NLB, Terraform: true, FirstKops: "1.36", LastKops: "1.37", ControlPlaneNodes: 1,
		Flags: []string{"--dns=none"}, With: "an upgrade in DNS mode None",
		Steps: "prove update-workers canary roll-workers update-control-plane roll-control-plane scrub",
	},
	{
		Name: "classic-1.35-1.36", Cloud: cluster.AWS, Balancer: Classic, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 3,
		Flags: []string{"--api-loadbalancer-type=internal", "--topology=private", "--networking=calico"}, With: "internal, private subnets, Calico",
		Steps: "make-balancer expose prove keep-dns-controller add-policy set-none update-workers canary roll-workers update-control-plane remove-policy remove-dns-controller roll-control-plane scrub drop-classic",
	},
	{
		Name: "classic-1.35-1.37", Cloud: cluster.AWS, Balancer: Classic, FirstKops: "1.35", LastKops: "1.37", ControlPlaneNodes: 1,
		Steps: "make-balancer expose prove keep-dns-controller add-policy set-none update-workers canary roll-workers update-control-plane remove-dns-controller roll-control-plane remove-policy scrub drop-classic",
	},
	{
		Name: "classic-1.36-1.36", Cloud: cluster.AWS, Balancer: Classic, FirstKops: "1.36", LastKops: "1.36", ControlPlaneNodes: 1,
		Steps: "make-balancer expose prove keep-dns-controller add-policy set-none update-workers canary roll-workers remove-policy update-control-plane remove-dns-controller roll-control-plane scrub drop-classic",
	},
	{
		Name: "create-balancer-1.35-1.36", Cloud: cluster.AWS, Balancer: NoBalancer, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 1,
		Steps: "make-balancer expose prove keep-dns-controller add-policy set-none update-workers canary roll-workers update-control-plane remove-policy remove-dns-controller roll-control-plane scrub",
	},
	{
		Name: "nlb-1.35-1.36", Cloud: cluster.AWS, Balancer: NLB, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 1,
		Flags: []string{"--networking=amazonvpc", "--discovery-store=s3://kops-state/discovery"}, With: "Amazon VPC CNI, IAM roles for service accounts",
		Steps: "expose prove keep-dns-controller add-policy set-none update-workers canary roll-workers update-control-plane remove-policy remove-dns-controller roll-control-plane scrub",
	},
	{ // README's own path
		Name: "nlb-1.35-1.36-ha", Cloud: cluster.AWS, Balancer: NLB, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 3,
		Steps: "expose prove keep-dns-controller add-policy set-none update-workers canary roll-workers update-control-plane remove-policy remove-dns-controller roll-control-plane scrub",
	},
	{
		Name: "nlb-1.35-1.37", Cloud: cluster.AWS, Balancer: NLB, FirstKops: "1.35", LastKops: "1.37", ControlPlaneNodes: 3,
		Steps: "expose prove keep-dns-controller add-policy set-none update-workers canary roll-workers update-control-plane remove-dns-controller roll-control-plane remove-policy scrub",
	},
	{
		Name: "nlb-1.36-1.36", Cloud: cluster.AWS, Balancer: NLB, FirstKops: "1.36", LastKops: "1.36", ControlPlaneNodes: 1,
		Steps: "prove set-none update-control-plane canary roll-workers roll-control-plane remove-dns-controller scrub",
	},
	{
		Name: "none-1.36-1.37", Cloud: cluster.AWS, Balancer: NLB, FirstKops: "1.36", LastKops: "1.37", ControlPlaneNodes: 1,
		Flags: []string{"--dns=none"}, With: "an upgrade in DNS mode None",
		Steps: "prove update-control-plane canary roll-workers roll-control-plane scrub",
	},

	// Muster first asks for a control plane of kOps 1.36. The test begins with kOps 1.35, and runs the commands that Muster prints.
	{
		Name: "azure-ha", Cloud: cluster.Azure, FirstKops: "1.36", LastKops: "1.36", ControlPlaneNodes: 3, Steps: workersOnce,
		HybridFirst: true, With: "hybrid workers",
	},
	{
		Name: "azure-single", Cloud: cluster.Azure, FirstKops: "1.36", LastKops: "1.36", ControlPlaneNodes: 1, With: "no rollback is offered",
		Steps: "prove canary roll-workers set-none update-workers canary roll-workers roll-control-plane remove-dns-controller",
	},
	{Name: "digitalocean-ha", Cloud: cluster.DigitalOcean, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 3, Steps: workersOnce},
	{Name: "gce-ha", Cloud: cluster.GCE, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 3, Steps: workersOnce},
	{Name: "hetzner-ha", Cloud: cluster.Hetzner, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 3, Steps: workersOnce},
	{
		Name: "openstack-ha", Cloud: cluster.OpenStack, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 3, Steps: workersTwice,
		Flags: []string{"--api-loadbalancer-type=public", "--os-octavia", "--topology=private"}, With: "Octavia",
	},
	{Name: "scaleway-ha", Cloud: cluster.Scaleway, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 3, Steps: workersOnce},
	{Name: "digitalocean-single", Cloud: cluster.DigitalOcean, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 1, Steps: workersOnce},
	{Name: "gce-single", Cloud: cluster.GCE, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 1, Steps: workersOnce},
	{Name: "hetzner-single", Cloud: cluster.Hetzner, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 1, Steps: workersOnce},
	{Name: "openstack-single", Cloud: cluster.OpenStack, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 1, Steps: workersTwice},
	{Name: "scaleway-single", Cloud: cluster.Scaleway, FirstKops: "1.35", LastKops: "1.36", ControlPlaneNodes: 1, Steps: workersOnce},
}

// The steps outside AWS, by how often they replace each worker.
const (
	workersOnce  = "prove set-none update-workers canary roll-workers roll-control-plane remove-dns-controller"
	workersTwice = "prove update-workers canary roll-workers set-none update-workers canary roll-workers roll-control-plane remove-dns-controller"
)
