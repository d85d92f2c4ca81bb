apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata:
  name: wren.k8s.local
spec:
  api:
    loadBalancer:
      class: Network
      type: Public
  authorization:
    rbac: {}
  awsLoadBalancerController:
    enabled: true
  certManager:
    enabled: true
  channel: none
  cloudProvider: aws
  clusterAutoscaler:
    enabled: true
  configBase: s3://kops-state/wren.k8s.local
  etcdClusters:
  - etcdMembers:
    - encryptedVolume: true
      instanceGroup: cp-a
      name: a
    - encryptedVolume: true
      instanceGroup: cp-b
      name: b
    - encryptedVolume: true
      instanceGroup: cp-c
      name: c
    manager:
      backupRetentionDays: 90
    name: main
  - etcdMembers:
    - encryptedVolume: true
      instanceGroup: cp-a
      name: a
    - encryptedVolume: true
      instanceGroup: cp-b
      name: b
    - encryptedVolume: true
      instanceGroup: cp-c
      name: c
    manager:
      backupRetentionDays: 90
    name: events
  iam:
    allowContainerRegistry: true
    legacy: false
    useServiceAccountExternalPermissions: true
  kubeProxy:
    enabled: false
  kubelet:
    anonymousAuth: false
  kubernetesApiAccess:
  - 0.0.0.0/0
  kubernetesVersion: 1.34.2
  networkCIDR: 172.20.0.0/16
  networking:
    cilium:
      enableNodePort: true
  nonMasqueradeCIDR: 100.64.0.0/10
  podIdentityWebhook:
    enabled: true
  serviceAccountIssuerDiscovery:
    discoveryStore: s3://kops-discovery/wren.k8s.local
    enableAWSOIDCProvider: true
  sshAccess:
  - 0.0.0.0/0
  subnets:
  - cidr: 172.20.0.0/20
    name: a
    type: Private
    zone: us-east-1a
  - cidr: 172.20.16.0/20
    name: b
    type: Private
    zone: us-east-1b
  - cidr: 172.20.32.0/20
    name: c
    type: Private
    zone: us-east-1c
  - cidr: 172.20.100.0/24
    name: edge-a
    type: Utility
    zone: us-east-1a
  - cidr: 172.20.101.0/24
    name: edge-b
    type: Utility
    zone: us-east-1b
  - cidr: 172.20.102.0/24
    name: edge-c
    type: Utility
    zone: us-east-1c
  topology:
    dns:
      type: Private
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  labels:
    kops.k8s.io/cluster: wren.k8s.local
  name: cp-a
spec:
  image: ami-1e749f67
  machineType: m5.large
  maxSize: 1
  minSize: 1
  role: Master
  subnets:
  - a
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  labels:
    kops.k8s.io/cluster: wren.k8s.local
  name: cp-b
spec:
  image: ami-1e749f67
  machineType: m5.large
  maxSize: 1
  minSize: 1
  role: Master
  subnets:
  - b
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  labels:
    kops.k8s.io/cluster: wren.k8s.local
  name: cp-c
spec:
  image: ami-1e749f67
  machineType: m5.large
  maxSize: 1
  minSize: 1
  role: Master
  subnets:
  - c
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  labels:
    kops.k8s.io/cluster: wren.k8s.local
  name: nodes
spec:
  image: ami-1e749f67
  machineType: m5.large
  maxSize: 3
  minSize: 2
  mixedInstancesPolicy:
    instanceRequirements:
      cpu:
        max: '8'
        min: '2'
      memory:
        min: 4G
    onDemandAboveBase: 0
    onDemandBase: 0
    spotAllocationStrategy: capacity-optimized
  role: Node
  subnets:
  - a
  - b
  - c
