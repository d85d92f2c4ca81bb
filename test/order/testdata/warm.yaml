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
  certManager:
    enabled: true
  channel: none
  cloudProvider: aws
  configBase: s3://kops-state/wren.k8s.local
  etcdClusters:
  - etcdMembers:
    - instanceGroup: cp-a
      name: a
    name: main
  - etcdMembers:
    - instanceGroup: cp-a
      name: a
    name: events
  externalPolicies:
    node:
    - arn:aws:iam::123456789012:policy/UsersManageOwnCredentials
  iam:
    legacy: false
  kubeDNS:
    nodeLocalDNS:
      enabled: true
  kubelet:
    anonymousAuth: false
  kubernetesApiAccess:
  - 0.0.0.0/0
  kubernetesVersion: 1.34.2
  networkCIDR: 172.20.0.0/16
  networking:
    cilium: {}
  nodeProblemDetector:
    enabled: true
  nonMasqueradeCIDR: 100.64.0.0/10
  snapshotController:
    enabled: true
  sshAccess:
  - 0.0.0.0/0
  sshKeyName: ''
  subnets:
  - cidr: 172.20.0.0/20
    name: a
    type: Private
    zone: us-east-1a
  - cidr: 172.20.100.0/24
    name: edge-a
    type: Utility
    zone: us-east-1a
  topology:
    dns:
      type: Private
  updatePolicy: external
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  labels:
    kops.k8s.io/cluster: wren.k8s.local
  name: cp-a
spec:
  compressUserData: true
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
  name: nodes
spec:
  additionalUserData:
  - content: |
      #!/bin/sh
      echo 'net.core.somaxconn = 8192' >/etc/sysctl.d/90-bench.conf
    name: tune.sh
    type: text/x-shellscript
  compressUserData: true
  detailedInstanceMonitoring: true
  image: ami-1e749f67
  instanceProtection: true
  machineType: m5.large
  maxSize: 6
  minSize: 2
  role: Node
  subnets:
  - a
  suspendProcesses:
  - AZRebalance
  volumeMounts:
  - device: /dev/xvdd
    filesystem: ext4
    path: /data
  volumes:
  - device: /dev/xvdd
    encrypted: true
    size: 50
    type: gp3
  warmPool:
    enableLifecycleHook: true
    maxSize: 2
    minSize: 1
