// Package e2e migrates whole kOps clusters of real nodes. `make test-e2e` runs it, as root.
//
// The real kOps 1.35 creates its default cluster on an emulated AWS, each instance boots from the user data that kOps rendered,
// and the muster binary migrates the cluster with the real kOps 1.36. Each scenario has a sandbox of its own.
// In the terraform scenarios kOps generates Terraform, which the real OpenTofu applies with the real AWS provider.
// departures_test.go lists how a cluster differs from the default, and why.
//
// Real: Debian 12 with systemd and cloud-init, nodeup, protokube, channels, containerd 2, runc, the kubelet, the control plane's
// static pods, kops-controller, dns-controller, CoreDNS, AWS's cloud controller manager, Cilium, and etcd in the version that each
// kOps asks for. containerd, CoreDNS and the cloud controller manager have one version, whichever kOps asks for them.
//
// Every add-on is applied from kOps's own manifest. The processes of these only answer their probes (command fake): the node termination
// handler, the EBS CSI driver, Cluster Autoscaler, CoreDNS's autoscaler, and in a light cluster Cilium. A light cluster has the real
// kube-proxy, and pods with routed addresses.
//
// Fake: AWS (package aws), etcd-manager (package etcdmanager), BusyBox's nc, and Karpenter's controller (karpenter_controller_test.go).
//
// With E2E_LOGS=DIRECTORY, each node's journal and pod logs are kept there, and the report of each migration.
//
// With E2E_ETCD=DIRECTORY, the real etcd-manager runs instead of the fake. The directory has static binaries that are named after the
// tags of kOps's images: etcd-manager-v3.0.20260512, etcd-manager-v3.0.20260707, etcd-v3.6.11 and etcd-v3.6.12.
package e2e
