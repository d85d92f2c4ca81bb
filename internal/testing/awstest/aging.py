# What happens to a cluster on AWS as it gets old: its image is deprecated, and its Classic Load Balancer meets a newer Kubernetes.
# These rules run after those of truths.py, whose names they use.
import datetime
import functools
import hashlib

import yaml
from moto.ec2.models import ec2_backends
from moto.ec2.models.amis import Ami
from moto.s3.models import S3Backend
from moto.ssm.models import Parameter, SimpleSystemManagerBackend

# Canonical's public AMIs. The names are from channels/stable of kOps v1.25.4 and v1.36.2, and the IDs are made up. The parameter that
# has a release's newest AMI is named after the release and its volume type (kOps v1.36.2, docs/operations/images.md:18).
CANONICAL = "099720109477"
UBUNTU = {
    "ami-02004000020220810": "ubuntu/images/hvm-ssd/ubuntu-focal-20.04-amd64-server-20220810",
    "ami-02004000020250624": "ubuntu/images/hvm-ssd/ubuntu-focal-20.04-amd64-server-20250624",
    "ami-02204000020260410": "ubuntu/images/hvm-ssd/ubuntu-jammy-22.04-amd64-server-20260410",
    "ami-02404000020260218": "ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20260218",
}
NEWEST_UBUNTU = {
    "/aws/service/canonical/ubuntu/server/20.04/stable/current/amd64/hvm/ebs-gp2/ami-id": "ami-02004000020250624",
    "/aws/service/canonical/ubuntu/server/22.04/stable/current/amd64/hvm/ebs-gp2/ami-id": "ami-02204000020260410",
    "/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id": "ami-02404000020260218",
}


@rule(EC2Backend, "_load_amis")
def with_ubuntu(known, self):
    known(self)
    for image_id, name in UBUNTU.items():
        self.amis[image_id] = Ami(self, image_id, name=name, owner_id=CANONICAL, public=True, architecture="x86_64", virtualization_type="hvm",
                                  root_device_type="ebs", creation_date=datetime.datetime.strptime(name[-8:], "%Y%m%d"))


@rule(SimpleSystemManagerBackend, "get_parameter")
def of_canonical(known, self, name):
    if name not in NEWEST_UBUNTU:
        return known(self, name)
    return Parameter(account_id=CANONICAL, name=name, value=NEWEST_UBUNTU[name], parameter_type="String", description=None,
                     allowed_pattern=None, keyid=None, last_modified_date=0, version=1, data_type="aws:ec2:image")


# AWS deprecates a public AMI two years after its creation. Here no time passes: a test deprecates any owner's AMI, with effect at once.
def enable_image_deprecation(self):
    self.ec2_backend.amis[self._get_param("ImageId")].deprecation_time = self._get_param("DeprecateAt").strftime("%Y-%m-%dT%H:%M:%S.000Z")
    return ActionResult({"Return": True})


EC2Response.enable_image_deprecation = enable_image_deprecation
Ami.deprecation_time = None
Ami.public = property(lambda ami: ami.is_public)  # moto leaves it out of its answer


# Only its owner finds a deprecated AMI without giving its ID or asking for deprecated ones (EC2 User Guide, "Deprecate an Amazon EC2 AMI").
@rule(EC2Response, "describe_images")
def without_deprecated(known, self):
    answer = known(self)
    if not self._get_param("ImageIds") and str(self._get_param("IncludeDeprecated")).lower() != "true":
        answer.result["Images"] = [ami for ami in answer.result["Images"] if not ami.deprecation_time or ami.owner_id == self.current_account]
    return answer


# The health check SSL of a Classic Load Balancer is a handshake of TLS 1.2 without elliptic curves
# (https://github.com/kubernetes-sigs/cluster-api-provider-aws/pull/1658). These are the suites that Go has among the first of a captured
# ClientHello (https://github.com/concourse/concourse/issues/2223). The API server accepts them by default only before Kubernetes 1.30
# (https://github.com/kubernetes/kops/issues/17356, https://github.com/kubernetes-sigs/cluster-api-provider-aws/issues/5139).
SUITES_OF_THE_CHECK = {"TLS_RSA_WITH_AES_256_GCM_SHA384", "TLS_RSA_WITH_AES_256_CBC_SHA", "TLS_RSA_WITH_AES_128_GCM_SHA256"}
node_configs = {}  # all that kOps has ever stored, by the hash with which user-data names each


@functools.cache
def completes_handshake(node_config):
    server = yaml.safe_load(node_config).get("APIServerConfig", {}).get("KubeAPIServer")
    if not server or server.get("tlsMinVersion") == "VersionTLS13":
        return False
    if server.get("tlsCipherSuites"):  # kOps joins them with commas, so an item may be several
        return not SUITES_OF_THE_CHECK.isdisjoint(",".join(server["tlsCipherSuites"]).split(","))
    return int(re.search(r":v1\.(\d+)", server["image"])[1]) < 30


if os.environ.get("MUSTER_TRUE_HEALTH"):
    @rule(S3Backend, "put_object")
    def with_node_configs(known, self, bucket_name, key_name, value, *args, **kwargs):
        if key_name.endswith("/nodeupconfig.yaml"):
            node_configs[base64.b64encode(hashlib.sha256(value).digest()).decode()] = bytes(value)
        return known(self, bucket_name, key_name, value, *args, **kwargs)

    @rule(ELBBackend, "describe_instance_health")
    def by_handshake(known, self, name, instances):
        states, check = known(self, name, instances), self.get_load_balancer(name).health_check
        if not check or not check.target.startswith("SSL:"):
            return states
        for state in [state for state in states if state["State"] == "InService"]:
            instance = ec2_backends[self.account_id][self.region_name].get_instance(state["InstanceId"])
            named = search_user_data(instance, r"NodeupConfigHash: (\S+)")
            if named and named[1] in node_configs and not completes_handshake(node_configs[named[1]]):
                state["State"] = "OutOfService"
        return states


