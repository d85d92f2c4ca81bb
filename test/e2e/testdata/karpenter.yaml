# A pod that only a node of Karpenter's can run.
apiVersion: apps/v1
kind: Deployment
metadata: {name: batch, namespace: default}
spec:
  selector: {matchLabels: {app: batch}}
  template:
    metadata: {labels: {app: batch}}
    spec:
      nodeSelector: {karpenter.sh/nodepool: own-busy}
      containers: [{name: batch, image: "registry.test/web:1.0"}]
