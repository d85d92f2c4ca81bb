# A policy engine that fails closed for the pods of all namespaces but its own. The scenario fills in the variables.
apiVersion: v1
kind: Namespace
metadata: {name: policy}
---
apiVersion: v1
kind: Secret
metadata: {name: engine, namespace: policy}
data: {WEBHOOK_CERT: $CERT, WEBHOOK_KEY: $KEY}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: engine, namespace: policy}
spec:
  replicas: 2
  selector: {matchLabels: {app: engine}}
  template:
    metadata: {labels: {app: engine}}
    spec:
      containers:
      - name: engine
        image: registry.test/webhook:1.0
        envFrom: [{secretRef: {name: engine}}]
        readinessProbe: {httpGet: {port: 8080}, periodSeconds: 2, timeoutSeconds: 5}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: engine, namespace: policy}
spec:
  minAvailable: 1
  selector: {matchLabels: {app: engine}}
---
apiVersion: v1
kind: Service
metadata: {name: engine, namespace: policy}
spec:
  selector: {app: engine}
  ports: [{port: 443, targetPort: 8443}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: policy}
webhooks:
- name: pods.policy.example.com
  failurePolicy: Fail
  sideEffects: None
  admissionReviewVersions: [v1]
  namespaceSelector:
    matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [policy]}]
  rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  clientConfig:
    service: {namespace: policy, name: engine}
    caBundle: $CERT
