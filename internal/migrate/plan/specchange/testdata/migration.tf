# Merge these blocks into your resources of terraform-provider-kops.
# Do not apply them during a migration or a rollback: kops_cluster_updater would
# update the cluster and replace its nodes, the control plane first.

# kops_cluster with name = "atlas.k8s.local"
resource "kops_cluster" "NAME" {
  # Keep the values that api.additional_sans already has.
  api {
    additional_sans = ["api-atlas.example.com"]
    load_balancer {
      class = "Network"
    }
  }
  networking {
    topology {
      dns = "None"
    }
  }
}

# kops_instance_group with name = "control-plane"
resource "kops_instance_group" "NAME" {
  external_load_balancers {
    load_balancer_name = "api-atlas"
  }
  additional_user_data {
    name    = "muster-preserve-hosts"
    type    = "text/cloud-boothook"
    content = <<-EOT
      #!/bin/sh
      # Keeps kOps's block in /etc/hosts when cloud-init rewrites the file at boot.
      block='/^# Begin host entries managed by kops - do not edit/,/^# End host entries managed by kops/'
      entries=$(sed -n "$${block}p" /etc/hosts)
      [ -n "$entries" ] || exit 0
      for template in /etc/cloud/templates/hosts*.tmpl; do
        [ -f "$template" ] || continue
        rest=$(sed "$${block}d" "$template") &&
          printf '%s\n%s\n' "$rest" "$entries" >"$template.new" &&
          mv "$template.new" "$template"
      done
    EOT
  }
}

# kops_instance_group with name = "nodes"
resource "kops_instance_group" "NAME" {
  additional_user_data {
    name    = "muster-preserve-hosts"
    type    = "text/cloud-boothook"
    content = <<-EOT
      #!/bin/sh
      # Keeps kOps's block in /etc/hosts when cloud-init rewrites the file at boot.
      block='/^# Begin host entries managed by kops - do not edit/,/^# End host entries managed by kops/'
      entries=$(sed -n "$${block}p" /etc/hosts)
      [ -n "$entries" ] || exit 0
      for template in /etc/cloud/templates/hosts*.tmpl; do
        [ -f "$template" ] || continue
        rest=$(sed "$${block}d" "$template") &&
          printf '%s\n%s\n' "$rest" "$entries" >"$template.new" &&
          mv "$template.new" "$template"
      done
    EOT
  }
}
