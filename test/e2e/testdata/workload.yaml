# What a migration must not disturb: a Deployment with a budget, and on every node a client of it and of the API.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: default}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      topologySpreadConstraints:
      - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: web}}}
      containers:
      - name: web
        image: registry.test/web:1.0
        readinessProbe: {httpGet: {port: 8080}, periodSeconds: 2, timeoutSeconds: 5}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web, namespace: default}
spec:
  minAvailable: 1
  selector: {matchLabels: {app: web}}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: default}
spec:
  clusterIP: 100.64.0.80
  selector: {app: web}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: node-probe, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: node-probe, namespace: kube-system}
rules: [{apiGroups: [""], resources: [serviceaccounts], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: node-probe, namespace: kube-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: node-probe}
subjects: [{kind: ServiceAccount, name: node-probe, namespace: kube-system}]
---
# As Cilium's agent in kOps: node-critical, on the host network, with the node's hosts file.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: node-probe, namespace: kube-system}
spec:
  selector: {matchLabels: {app: node-probe}}
  template:
    metadata: {labels: {app: node-probe}}
    spec:
      hostNetwork: true
      dnsPolicy: Default
      priorityClassName: system-node-critical
      serviceAccountName: node-probe
      tolerations: [{operator: Exists}]
      volumes: [{name: hosts, hostPath: {path: /etc/hosts, type: File}}]
      containers:
      - name: node-probe
        image: registry.test/node-probe:1.0
        volumeMounts: [{name: hosts, mountPath: /etc/hosts, readOnly: true}]
        args:
        # Reading an object needs etcd's quorum.
        - --api=https://api.internal.atlas.k8s.local/api/v1/namespaces/kube-system/serviceaccounts/node-probe
        - --web=100.64.0.80:80
        - --report=172.20.0.2:9000
