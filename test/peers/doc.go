// Package peers runs muster-peer among kOps's own protokube and dns-controller, which it treats as black boxes.
//
// The gossip binaries, systemd, kube-apiserver and etcd are real. The instance metadata service and EC2's DescribeInstances are
// fake. There is no kubelet: the tests create the pods that dns-controller watches, and start dns-controller themselves.
//
// Each node has its own network namespace, /etc, /var/lib, /srv and /run. All nodes are inside one namespace that has no
// route out, and which the kernel removes, with all processes in it, when the test binary exits.
//
// make test-binaries FULL=1 IN=test/peers runs the tests, and make bench IN=test/peers the benchmark. Both need root.
package peers
