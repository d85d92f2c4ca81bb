# Applications whose pods all run on one worker, because no other has the label team=shop yet. fragile_test.go takes away what their
# next pods need.
apiVersion: v1
kind: Namespace
metadata: {name: payments}
---
# The Pod Security level of its namespace is raised.
apiVersion: apps/v1
kind: Deployment
metadata: {name: raised-security, namespace: payments}
spec:
  selector: {matchLabels: {app: raised-security}}
  template:
    metadata: {labels: {app: raised-security}}
    spec:
      nodeSelector: {team: shop}
      containers: [{name: web, image: "registry.test/web:1.0"}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: orders, namespace: default}
automountServiceAccountToken: false
---
# Its ServiceAccount is deleted.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: no-account, namespace: default}
spec:
  selector: {matchLabels: {app: no-account}}
  template:
    metadata: {labels: {app: no-account}}
    spec:
      nodeSelector: {team: shop}
      serviceAccountName: orders
      containers: [{name: web, image: "registry.test/web:1.0"}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: default}
data: {color: blue}
---
# The ConfigMap that it mounts is deleted.
apiVersion: apps/v1
kind: Deployment
metadata: {name: no-configmap, namespace: default}
spec:
  selector: {matchLabels: {app: no-configmap}}
  template:
    metadata: {labels: {app: no-configmap}}
    spec:
      nodeSelector: {team: shop}
      volumes: [{name: settings, configMap: {name: settings}}]
      containers: [{name: web, image: "registry.test/web:1.0", volumeMounts: [{name: settings, mountPath: /settings}]}]
---
apiVersion: v1
kind: Secret
metadata: {name: login, namespace: default}
stringData: {USER: shop}
---
# The Secret of its environment is deleted.
apiVersion: apps/v1
kind: Deployment
metadata: {name: no-secret, namespace: default}
spec:
  replicas: 2
  selector: {matchLabels: {app: no-secret}}
  template:
    metadata: {labels: {app: no-secret}}
    spec:
      nodeSelector: {team: shop}
      containers: [{name: web, image: "registry.test/web:1.0", envFrom: [{secretRef: {name: login}}]}]
---
# Its image leaves the registry. Because of the tag, even the node that has the image asks the registry for each new pod.
apiVersion: apps/v1
kind: Deployment
metadata: {name: latest-tag, namespace: default}
spec:
  selector: {matchLabels: {app: latest-tag}}
  template:
    metadata: {labels: {app: latest-tag}}
    spec:
      nodeSelector: {team: shop}
      containers: [{name: web, image: "registry.test/web:latest"}]
---
# The same happens to a StatefulSet, whose pod cannot run twice.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: pull-always, namespace: default}
spec:
  selector: {matchLabels: {app: pull-always}}
  template:
    metadata: {labels: {app: pull-always}}
    spec:
      nodeSelector: {team: shop}
      containers: [{name: web, image: "registry.test/web:0.8", imagePullPolicy: Always}]
---
# Its image leaves the registry, and no cordon keeps its next pod from the old node, which still has that image.
apiVersion: apps/v1
kind: Deployment
metadata: {name: tolerant, namespace: default}
spec:
  selector: {matchLabels: {app: tolerant}}
  template:
    metadata: {labels: {app: tolerant}}
    spec:
      nodeSelector: {team: shop}
      tolerations: [{operator: Exists}]
      containers: [{name: web, image: "registry.test/web:0.9"}]
---
# It would not run again, and works until the scenario creates a file on its node.
apiVersion: batch/v1
kind: Job
metadata: {name: backup, namespace: default}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {app: backup}
      annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false", karpenter.sh/do-not-disrupt: "true"}
    spec:
      nodeSelector: {team: shop}
      restartPolicy: Never
      volumes: [{name: signal, hostPath: {path: /run/backup, type: DirectoryOrCreate}}]
      containers:
      - name: backup
        image: registry.test/etcd-manager-slim:v3.0.20260512 # for its shell
        command: [/bin/sh, -c, "until [ -e /signal/finish ]; do /bin/busybox sleep 1; done"]
        volumeMounts: [{name: signal, mountPath: /signal, readOnly: true}]
