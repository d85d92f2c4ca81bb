# The table "Kubernetes permissions" of docs/guides/change-request.md in release 02d3878, for AWS.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: migrator}
rules:
- {apiGroups: [""], resources: [nodes], verbs: [get, list, patch]}
- {apiGroups: [""], resources: [nodes/proxy], verbs: [get]}
- {nonResourceURLs: [/readyz/etcd], verbs: [get]}
- {apiGroups: [""], resources: [pods], verbs: [get, list]}
- {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
- {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [list]}
- {apiGroups: [""], resources: [services, persistentvolumes, configmaps], verbs: [list]}
- {apiGroups: [""], resources: [namespaces], resourceNames: [kube-system], verbs: [get, patch]}
- {apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles, clusterrolebindings], resourceNames: ["kops:dns-controller"], verbs: [get, patch, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: migrator, namespace: kube-system}
rules:
- {apiGroups: [""], resources: [pods], verbs: [create, delete, deletecollection]}
- {apiGroups: [""], resources: [pods/log, events], verbs: [get, list]}
- {apiGroups: [""], resources: [pods/portforward], verbs: [create]}
- {apiGroups: [apps], resources: [deployments, daemonsets], verbs: [list]}
- {apiGroups: [apps], resources: [replicasets], verbs: [list, patch]}
- {apiGroups: [""], resources: [configmaps], verbs: [get]}
- {apiGroups: [apps], resources: [daemonsets], resourceNames: [kops-controller], verbs: [get]}
- {apiGroups: [apps], resources: [deployments], resourceNames: [dns-controller], verbs: [get, patch, delete]}
- {apiGroups: [""], resources: [serviceaccounts], resourceNames: [dns-controller], verbs: [get, patch, delete]}
