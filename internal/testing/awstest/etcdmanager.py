# The traces that etcd-manager leaves in AWS, for tests in which no node runs it. These rules run after those of truths.py, whose names
# they use. Paths are those of kubernetes-sigs/etcd-manager at v3.0.20260707.
from moto.s3.models import S3Backend


# When it finds a spec, it creates the etcd cluster and writes its marker (pkg/controller/controller.go:354).
@rule(S3Backend, "put_object")
def with_marker(known, self, bucket_name, key_name, *args, **kwargs):
    marker = key_name.replace("/control/etcd-cluster-spec", "/control/etcd-cluster-created")
    if marker != key_name and marker not in self.get_bucket(bucket_name).keys:
        known(self, bucket_name, marker, b"{}")
    return known(self, bucket_name, key_name, *args, **kwargs)


def etcd_of(volume_tags):
    return next((key for key in volume_tags if key.startswith("k8s.io/etcd/")), None)


# A control-plane node attaches the first free volume of each etcd cluster in its zone (pkg/volumes/mounter.go:303). Here it does so
# whenever anybody asks for volumes.
@rule(EC2Response, "describe_volumes")
def attached(known, self):
    backend = self.ec2_backend
    for volume in list(backend.volumes.values()):
        tags = backend.tags.get(volume.id, {})
        if volume.attachment or not (etcd := etcd_of(tags)):
            continue
        device = "/dev/etcd-" + etcd.rpartition("/")[2]
        for instance in backend.all_instances():
            own = backend.tags.get(instance.id, {})
            if ("k8s.io/role/control-plane" in own and own.get("KubernetesCluster") == tags.get("KubernetesCluster") and
                    instance._state.name == "running" and instance._placement.zone == volume.zone.name and
                    device not in instance.block_device_mapping):
                backend.attach_volume(volume.id, instance.id, device)
                break
    return known(self)


