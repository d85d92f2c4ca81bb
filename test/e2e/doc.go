// Package e2e migrates whole kOps clusters of real nodes. `make test-e2e` runs it, as root.
//
// The real kOps 1.35 creates a cluster on an emulated AWS, each instance boots from the user data that kOps rendered,
// and the muster binary migrates the cluster with the real kOps 1.36. Each scenario has a sandbox of its own.
// In the terraform scenarios kOps generates Terraform, which the real OpenTofu applies with the real AWS provider.
//
// Real: Debian 12 with systemd and cloud-init, nodeup, protokube, channels, containerd, runc, the kubelet, kube-proxy,
// the control plane's static pods, kops-controller, dns-controller, and etcd with one member on each control-plane node.
//
// Fake: AWS (package aws); etcd-manager, CoreDNS and BusyBox's nc (command fake); the cloud controller manager (nodes_test.go);
// Karpenter's controller (karpenter_controller_test.go).
// Pods have routed addresses instead of a CNI add-on, and a DaemonSet calls the API as such an add-on would.
//
// With E2E_LOGS=DIRECTORY, each node's journal and pod logs are kept there, and the report of each migration.
package e2e
