# Cluster atlas.k8s.local
# Append these entries; keep those that the lists already have.
spec:
  additionalSans:
  - api-atlas.example.com
  api:
    loadBalancer:
      class: Network
  topology:
    dns:
      type: None
---
# InstanceGroup control-plane
# Append these entries; keep those that the lists already have.
spec:
  additionalUserData:
  - content: |
      #!/bin/sh
      # Keeps kOps's block in /etc/hosts when cloud-init rewrites the file at boot.
      block='/^# Begin host entries managed by kops - do not edit/,/^# End host entries managed by kops/'
      entries=$(sed -n "${block}p" /etc/hosts)
      [ -n "$entries" ] || exit 0
      for template in /etc/cloud/templates/hosts*.tmpl; do
        [ -f "$template" ] || continue
        rest=$(sed "${block}d" "$template") &&
          printf '%s\n%s\n' "$rest" "$entries" >"$template.new" &&
          mv "$template.new" "$template"
      done
    name: muster-preserve-hosts
    type: text/cloud-boothook
  externalLoadBalancers:
  - loadBalancerName: api-atlas
---
# InstanceGroup nodes
# Append these entries; keep those that the lists already have.
spec:
  additionalUserData:
  - content: |
      #!/bin/sh
      # Keeps kOps's block in /etc/hosts when cloud-init rewrites the file at boot.
      block='/^# Begin host entries managed by kops - do not edit/,/^# End host entries managed by kops/'
      entries=$(sed -n "${block}p" /etc/hosts)
      [ -n "$entries" ] || exit 0
      for template in /etc/cloud/templates/hosts*.tmpl; do
        [ -f "$template" ] || continue
        rest=$(sed "${block}d" "$template") &&
          printf '%s\n%s\n' "$rest" "$entries" >"$template.new" &&
          mv "$template.new" "$template"
      done
    name: muster-preserve-hosts
    type: text/cloud-boothook
