# Cluster atlas.k8s.local
# Remove api-atlas.example.com from spec.additionalSans, if it is there.
spec:
  api:
    loadBalancer:
      class: Classic
  topology:
    dns:
      type: Private
---
# InstanceGroup control-plane
# Remove the entry named muster-preserve-hosts from spec.additionalUserData.
# Remove loadBalancerName: api-atlas from spec.externalLoadBalancers, if it is there.
---
# InstanceGroup nodes
# Remove the entry named muster-preserve-hosts from spec.additionalUserData.
