# The cluster that every generated spec starts from: the spec of each object, as variants.yaml patches it.
cluster:
  api: {loadBalancer: {class: Network, type: Public}}
  authorization: {rbac: {}}
  channel: none
  cloudProvider: aws
  configBase: s3://state/test.k8s.local
  etcdClusters:
  - {name: main, etcdMembers: [{name: a, instanceGroup: control-plane}]}
  - {name: events, etcdMembers: [{name: a, instanceGroup: control-plane}]}
  iam: {legacy: false, allowContainerRegistry: true}
  kubelet: {anonymousAuth: false}
  kubernetesApiAccess: [0.0.0.0/0]
  kubernetesVersion: 1.33.5
  networkCIDR: 172.20.0.0/16
  nonMasqueradeCIDR: 100.64.0.0/10
  subnets: [{name: us-east-1a, zone: us-east-1a, type: Public, cidr: 172.20.0.0/19}]
  topology: {dns: {type: Private}}
  networking: {cni: {}}
control-plane: {role: Master, image: ami-0123456789abcdef0, machineType: t3.medium, minSize: 1, maxSize: 1, subnets: [us-east-1a]}
nodes: {role: Node, image: ami-0123456789abcdef0, machineType: t3.medium, minSize: 2, maxSize: 2, subnets: [us-east-1a]}
