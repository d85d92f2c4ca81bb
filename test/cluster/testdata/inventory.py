"""Prints a line for each resource and each S3 object of the emulated AWS account whose URL is the argument."""
import functools
import json
import sys

import boto3


@functools.cache
def client(service):
    return boto3.client(service, endpoint_url=sys.argv[1], region_name="us-east-1", aws_access_key_id="test", aws_secret_access_key="test")


@functools.cache
def deleted_ids():
    """Returns the deleted instances and NAT gateways, which AWS lists for a while, and their parts, which only moto keeps.

    AWS deletes a NAT gateway's interface with it. The same holds for an instance's primary interface and root volume if the launch
    template has DeleteOnTermination, which the test checks.
    """
    ec2, ids = client("ec2"), set()
    for reservation in ec2.describe_instances(Filters=[{"Name": "instance-state-name", "Values": ["terminated"]}])["Reservations"]:
        for instance in reservation["Instances"]:
            ids |= {instance["InstanceId"], instance["NetworkInterfaces"][0]["NetworkInterfaceId"]}
    for volume in ec2.describe_volumes()["Volumes"]:
        ids |= {a["VolumeId"] for a in volume.get("Attachments", []) if a["InstanceId"] in ids and a["Device"] == "/dev/sda1"}
    for gateway in ec2.describe_nat_gateways(Filter=[{"Name": "state", "Values": ["deleted"]}])["NatGateways"]:
        ids |= {gateway["NatGatewayId"], gateway["NatGatewayAddresses"][0]["NetworkInterfaceId"]}
    return ids


ID_FIELDS = {"Instances": "InstanceId", "NatGateways": "NatGatewayId", "NetworkInterfaces": "NetworkInterfaceId", "Volumes": "VolumeId"}


def show(service, call, **arguments):
    """Prints the answer to a call, and returns the items of its lists."""
    api = client(service)
    answer = api.get_paginator(call).paginate(**arguments).build_full_result() if api.can_paginate(call) else getattr(api, call)(**arguments)
    answer.pop("ResponseMetadata", None)
    if call == "describe_instances":
        answer = {"Instances": [i for reservation in answer["Reservations"] for i in reservation["Instances"]]}
    for key, value in answer.items():
        for item in value if isinstance(value, list) else [value]:
            if key not in ID_FIELDS or item[ID_FIELDS[key]] not in deleted_ids():
                print(service, call, arguments, key, json.dumps(item, default=str, sort_keys=True))
    return [item for value in answer.values() if isinstance(value, list) for item in value]


for kind in """addresses dhcp_options egress_only_internet_gateways instances internet_gateways key_pairs nat_gateways network_interfaces
        route_tables security_groups subnets volumes vpcs""".split():
    show("ec2", "describe_" + kind)
for template in show("ec2", "describe_launch_templates"):
    show("ec2", "describe_launch_template_versions", LaunchTemplateId=template["LaunchTemplateId"])
for group in show("autoscaling", "describe_auto_scaling_groups"):
    show("autoscaling", "describe_lifecycle_hooks", AutoScalingGroupName=group["AutoScalingGroupName"])
show("elb", "describe_load_balancers")
for balancer in show("elbv2", "describe_load_balancers"):
    show("elbv2", "describe_listeners", LoadBalancerArn=balancer["LoadBalancerArn"])
    show("elbv2", "describe_tags", ResourceArns=[balancer["LoadBalancerArn"]])
for group in show("elbv2", "describe_target_groups"):
    show("elbv2", "describe_target_health", TargetGroupArn=group["TargetGroupArn"])
    show("elbv2", "describe_tags", ResourceArns=[group["TargetGroupArn"]])
show("iam", "get_account_authorization_details", Filter=["Role", "LocalManagedPolicy"])
show("iam", "list_instance_profiles")
for provider in show("iam", "list_open_id_connect_providers"):
    show("iam", "get_open_id_connect_provider", OpenIDConnectProviderArn=provider["Arn"])
for queue in show("sqs", "list_queues"):
    show("sqs", "get_queue_attributes", QueueUrl=queue, AttributeNames=["Policy", "LastModifiedTimestamp"])
for rule in show("events", "list_rules"):
    show("events", "list_targets_by_rule", Rule=rule["Name"])
for bucket in show("s3", "list_buckets"):
    show("s3", "list_objects_v2", Bucket=bucket["Name"])
