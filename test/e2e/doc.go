// Package e2e migrates whole kOps clusters of real nodes. `make test-e2e` runs it, as root.
//
// The real kOps 1.35 creates its default cluster on an emulated AWS, each instance boots from the user data that kOps rendered,
// and the muster binary migrates the cluster with the real kOps 1.36 or 1.37. Each scenario has a sandbox of its own.
// In the terraform scenarios kOps generates Terraform, which the real OpenTofu applies with the real AWS provider.
// departures_test.go lists how a cluster differs from the default, and why.
//
// Real: Debian 12 with systemd and cloud-init, nodeup, protokube, channels, containerd, runc, the kubelet, the control plane's
// static pods, kops-controller, dns-controller, CoreDNS, AWS's cloud controller manager, Cilium, and etcd. etcd and containerd have
// the version that each kOps asks for, except that etcd 3.5.30 stands in for 3.5.31. Cilium and CoreDNS have one version, whatever their
// images' tags. The cloud controller manager is 1.34, or 1.36 with kubenet, whose routes it writes. Kubernetes is 1.34 unless a name says 1.31.
//
// Every add-on is applied from kOps's own manifest. The processes of these only answer their probes (command fake): the node termination
// handler, the EBS CSI driver, Cluster Autoscaler, CoreDNS's autoscaler, and in a light cluster Cilium or Calico. A light cluster has
// the real kube-proxy, and pods with routed addresses.
//
// Fake: AWS (package aws), etcd-manager (package etcdmanager), BusyBox's nc, and Karpenter's controller (karpenter_controller_test.go).
//
// Outside AWS, the cloud is a mock whose servers package servers boots. The cloud controller manager and the CSI driver are fakes there.
//
// With E2E_LOGS=DIRECTORY, each node's journal and pod logs are kept there, the report of each migration, and the screen of
// each muster migrate.
//
// With E2E_ETCD=DIRECTORY, the real etcd-manager runs instead of the fake, on AWS. The directory has static binaries that are named after
// the tags of kOps's images: etcd-manager-v3.0.20260512, etcd-manager-v3.0.20260707, etcd-v3.6.11 and etcd-v3.6.12; for kOps 1.37
// also etcd-manager-v3.0.20261022 and etcd-v3.6.16.
//
// # Verdicts
//
// A client writes numbered objects throughout, and a scenario fails if an acknowledged one is lost. After a migration or a rollback it
// fails unless kops update cluster has nothing to do, kops rolling-update cluster has nothing to replace, no security group or IAM
// role grants more than in a new cluster, and a new worker joins and is put in service. It also fails if a
// request to the workload fails, a Node that is not being replaced becomes NotReady, or a node is without the API for more than 2 s,
// or if the API's name leads to an address without a healthy target while another address has one.
// While one of three control-plane instances shuts down, 2 s more are allowed for etcd's election. After the termination of the only one,
// the API may be down for as long as the plan has announced; such a cluster has AWS's delays, and is judged from start to end. Outside AWS, requests may fail for as long as
// the plan has announced, and grants are not compared. On Hetzner, kOps 1.35 lists every server after a rollback, as it does in a new cluster.
//
// # Scenarios
//
// scenarios_test.go says which command runs each scenario, and results.tsv of package tested says when each last passed.
// A name ends with the number of control-plane nodes, except soak-4. These run the real Cilium:
//
//   - default: gossip to None up to the last step that allows a rollback, and that rollback.
//   - loaded: the same with private subnets, a bastion, Cluster Autoscaler, a warm pool with its lifecycle hook, and IAM roles for
//     service accounts.
//   - guide: kOps's own procedure, for comparison. guide-3 and one-command-3 have AWS's delays, and their instances boot as slowly.
//   - migrate-hybrid: with only kOps 1.37 in PATH, muster migrate on a terminal migrates from hybrid.
//     migrate-elsewhere has a Ctrl-C during the canary, and continues on another machine.
//   - then-1.37: migrate, and the upgrade to kOps 1.37 by the command on its last screen. guide-1.37 is guide, and kops reconcile with kOps 1.37.
//   - direct-1.37: migrate with --to-kops 1.37. Its variants start from hybrid, roll back as default does, use Terraform, or are a sweep.
//   - applications: a pod without a controller and a label that was set by hand are named before step 1. The next pods of eight
//     applications lack an image, a ConfigMap, a Secret, a ServiceAccount or admission. Within three minutes of the first move one
//     stop names them all, also after a retry, and their pods are as they were. After the fixes, a Deployment crashes 30 s after each
//     start on the new worker, and is ready on an old one within a minute of its second crash. After its fix, the run finishes. A Job
//     that would not run again completes on its cordoned node. --ignore-pod gives up the pod without a controller, and a leader whose
//     standby is never ready. Only StatefulSets and the Deployment that tolerates every taint may lack a ready pod while they move, and
//     a Parallel StatefulSet of three without a budget always has two.
//   - webhook: a webhook fails closed for Cilium's pods. muster migrate is blocked, and migrates after the printed kubectl patch. Pods can
//     be created within the time that the plan announces for scheduling, also where the webhook still decides.
//   - terraform-driven: OpenTofu creates the cluster; gossip to None with --terraform, and kOps's rolling update. Afterwards tofu plan
//     is empty. terraform-hybrid goes through hybrid.
//   - terraform-printed: the same without --terraform. Every command that muster reconcile prints goes unchanged to bash -e.
//     kops rolling-update replaces the control-plane node, so workers may be NotReady and requests fail, in the time that the plan announces.
//   - terraform-rollback: a rollback after the canary, and then the applies that remove port 3988.
//
// The others have a light cluster:
//
//   - migrate: muster migrate on a terminal, as README has it, with Cluster Autoscaler and one worker. CI runs it.
//   - calico: a cluster with Calico, private subnets, and mixed Spot Instances as workers. README's commands, without flags, migrate it up
//     to the last approval that allows a rollback, roll it back, and migrate it to the end.
//   - kubenet-1.31: the cluster at the end of the upgrade path, with kOps 1.35, Kubernetes 1.31, etcd 3.5 and containerd 1.7. It has kubenet, a
//     Classic Load Balancer, and the names and leftovers of kOps 1.25. It migrates as classic-3 does.
//   - light: default with Cluster Autoscaler and one worker.
//   - soak-4: four workers, and one control-plane node. The only pod of a Deployment on the last worker crashes 30 s after each start on a
//     new one. The run stops, the pod is ready on an old worker within a minute of its second crash, and after its fix the run finishes.
//   - successor: the successor of the only control-plane node cannot boot, in five ways. The run stops, and the API stays up.
//   - spare-volume: a copy of an etcd volume is refused before step 1, as a queued restore is, and stops the run before and after the
//     termination of that node.
//   - outage: Muster and then kops rolling-update replace that node. Each outage is measured until a write succeeds, and until a pod is
//     scheduled.
//   - one-replica: the workload has one pod, which needs 20 s to become ready. Muster and then kops rolling-update replace its worker.
//   - recover: a successor breaks after the old node is gone, and the commands of docs/guides/troubleshooting.md roll back from another
//     machine. In recover-stuck no volume attaches to any instance, until etcd-manager gives up; the rollback says what helps. recover-etcd has the real Cilium.
//   - hybrid: gossip to hybrid, then to None. A node's containerd then runs the agent's image, as it does after blockers.
//   - rollback-canary, rollback-middle: a rollback after the canary has joined, or after all workers are replaced.
//   - killed: the run is killed in the middle of each update and each replacement, and continued.
//   - floating-ips: a cluster without a load balancer migrates with --endpoints list, and then loses a worker and its control-plane node.
//   - blockers: two blockers are refused with nothing changed, and fixed by the printed commands; then gossip to None.
//   - drifted: the cluster has security groups of its own, an AMI from SSM, image digests, and by hand a policy attached and a group
//     enlarged. One muster migrate in a terminal asks about these, and finishes, although an AMI is published and the look-up of a
//     digest fails. What was done by hand stays, and no port is opened to an address range.
//   - classic-3: the API has a Classic Load Balancer that checks by TCP, and muster migrate on a terminal replaces it. Clients of the
//     old address are held to the same limits as nodes until the last approval.
//   - classic-direct-1.37: the same with --to-kops 1.37, and only that kOps in PATH. The kubeconfig that it exports does not work, so
//     the operator first runs the command that Muster advises.
//   - classic-1: a cluster of kOps 1.36 with a Classic Load Balancer, kubenet, and the names and leftovers of kOps 1.25 rolls back from the
//     last step that allows it. In classic-no-route its spec names a cloud controller manager that gives the canary no route.
//   - trial: the commands that muster trial prints create, migrate and delete the copy of a private cluster in three zones, with a Classic
//     Load Balancer and an issuer in the state store's bucket. The original has no instances. Afterwards the account is as it was.
//   - karpenter, karpenter-rollback: a cluster with Karpenter groups, real CRDs and a fake controller migrates, or rolls back.
//   - sweep: after a step, workers reboot, one is added, and a control-plane instance is terminated. E2E_SWEEP selects the steps: all,
//     or a list of IDs. By default TEST_SEED chooses two. guide-faults has the same faults during kOps's own procedure.
//   - node-failover, node-join: an API address goes silent for running workers, or for joining ones.
//   - hetzner, openstack: a rollback from the last step that allows one, and then gossip to None.
//   - versus-kops: kops rolling-update and Muster each run into the faults of versus_faults_test.go.
package e2e
