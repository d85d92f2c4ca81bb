# Merge these blocks into your resources of terraform-provider-kops.
# Do not apply them during a migration or a rollback: kops_cluster_updater would
# update the cluster and replace its nodes, the control plane first.

# kops_cluster with name = "atlas.k8s.local"
resource "kops_cluster" "NAME" {
  # Remove api-atlas.example.com from api.additional_sans, if it is there.
  api {
    load_balancer {
      class = "Classic"
    }
  }
  networking {
    topology {
      dns = "Private"
    }
  }
}

# kops_instance_group with name = "control-plane"
resource "kops_instance_group" "NAME" {
  # Remove the additional_user_data block with name = "muster-preserve-hosts".
  # Remove loadBalancerName: api-atlas from external_load_balancers, if it is there.
}

# kops_instance_group with name = "nodes"
resource "kops_instance_group" "NAME" {
  # Remove the additional_user_data block with name = "muster-preserve-hosts".
}
