# The machines of a cluster on bare metal. To audit the cluster, set MUSTER_MACHINES to the path of such a file.
cluster: atlas.k8s.local
groups:
- name: control-plane
  role: ControlPlane
  machines:
  - {name: cp-1, address: 10.0.0.11, zone: rack-1}
- name: nodes
  role: Node
  machines:
  - {name: n-1, address: 10.0.1.21}
loadBalancer:
  name: api
  addresses: [10.0.0.9]
  ports: [443, 3988]
