# As CoreDNS when no node has room for it.
apiVersion: v1
kind: Pod
metadata: {name: unschedulable, namespace: kube-system}
spec:
  priorityClassName: system-cluster-critical
  nodeSelector: {e2e/no-such-label: "true"}
  containers: [{name: main, image: registry.test/web:1.0}]
