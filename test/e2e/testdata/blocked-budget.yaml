# The workload's budget, changed so that it lets no pod go.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web, namespace: default}
spec:
  minAvailable: 100%
  selector: {matchLabels: {app: web}}
---
# One more pod of the workload on each old worker: its own two may both run on one.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web-everywhere, namespace: default}
spec:
  replicas: 2
  selector: {matchLabels: {app: web, e2e/everywhere: "true"}}
  template:
    metadata: {labels: {app: web, e2e/everywhere: "true"}}
    spec:
      nodeSelector: {e2e/old: "true"}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {e2e/everywhere: "true"}}}
      containers:
      - name: web
        image: registry.test/web:1.0
        readinessProbe: {httpGet: {port: 8080}, periodSeconds: 2, timeoutSeconds: 5}
