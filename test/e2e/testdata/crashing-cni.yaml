# As a CNI agent that exits on new nodes only.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: crashing-cni, namespace: kube-system}
spec:
  selector: {matchLabels: {app: crashing-cni}}
  template:
    metadata: {labels: {app: crashing-cni}}
    spec:
      hostNetwork: true
      priorityClassName: system-node-critical
      tolerations: [{operator: Exists}]
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - {key: e2e/old, operator: DoesNotExist}
              - {key: node-role.kubernetes.io/control-plane, operator: DoesNotExist}
      containers:
      - name: agent
        image: registry.test/node-probe:1.0
        args: [--no-such-flag]
        readinessProbe: {tcpSocket: {port: 9879}}
