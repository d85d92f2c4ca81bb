apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: atlas.k8s.local}
spec:
  api:
    loadBalancer:
      class: Network
      type: Public
      additionalSecurityGroups: [$office]
      subnets: [{name: edge, allocationId: $address}]
  authorization: {rbac: {}}
  cloudProvider: aws
  clusterAutoscaler: {enabled: true}
  configBase: s3://kops-state/atlas.k8s.local
  keyStore: s3://kops-state/atlas.k8s.local/pki
  secretStore: s3://kops-state/atlas.k8s.local/secrets
  etcdClusters:
  - name: main
    backups: {backupStore: s3://kops-state/atlas-backups/main}
    etcdMembers: [{name: a, instanceGroup: control-plane}]
  - name: events
    etcdMembers: [{name: a, instanceGroup: control-plane}]
  iam: {legacy: false, useServiceAccountExternalPermissions: true}
  kubelet: {anonymousAuth: false}
  kubernetesApiAccess: [192.0.2.0/24]
  kubernetesVersion: 1.34.2
  networkCIDR: 172.20.0.0/16
  networkID: $vpc
  networking: {cilium: {}}
  serviceAccountIssuerDiscovery: {discoveryStore: s3://kops-discovery, enableAWSOIDCProvider: true}
  sshAccess: [192.0.2.0/24]
  subnets:
  - {name: private, type: Private, zone: us-east-1a, id: $private, egress: $nat}
  - {name: edge, type: Utility, zone: us-east-1a, id: $edge}
  topology: {dns: {type: Private}}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: control-plane, labels: {kops.k8s.io/cluster: atlas.k8s.local}}
spec:
  role: Master
  image: ami-1e749f67
  machineType: m5.large
  subnets: [private]
  iam: {profile: "$masterProfile"}
  securityGroupOverride: $masters
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: nodes, labels: {kops.k8s.io/cluster: atlas.k8s.local}}
spec:
  role: Node
  image: ami-1e749f67
  machineType: m5.large
  minSize: 3
  maxSize: 9
  subnets: [private]
  cloudLabels: {k8s.io/cluster-autoscaler/atlas.k8s.local: owned}
  externalLoadBalancers: [{targetGroupArn: "$targets"}]
  iam: {profile: "$nodeProfile"}
  additionalSecurityGroups: [$office]
  securityGroupOverride: $nodes
