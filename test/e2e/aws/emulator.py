# What real nodes need of the emulator: above all, Auto Scaling takes its time and has lifecycle hooks. These rules run after those of
# awstest's truths.py, whose names they use.
# Quoted titles are pages of the Amazon EC2 Auto Scaling User Guide. The guide gives no durations, so these two are this file's choice.
import contextlib
import datetime

from moto.core.responses import EmptyResult
from moto.ec2.exceptions import InvalidParameterValueError
from moto.ec2.models.route_tables import Route

HEALTH_CHECK_SECONDS = 20  # until a group notices that EC2 has terminated its instance
DETACHING_SECONDS = 5


def later(seconds, do, *args):
    timer = threading.Timer(seconds, change, (do, *args))
    timer.daemon = True
    timer.start()


def states_of(backend, instance_ids):
    return [s for g in backend.autoscaling_groups.values() for s in g.instance_states if s.instance.id in instance_ids]


def hook_timeouts(group, transition):
    return [int(h.heartbeat_timeout) for h in group.autoscaling_backend.lifecycle_hooks.values()
            if h.auto_scaling_group_name == group.name and h.lifecycle_transition == "autoscaling:EC2_INSTANCE_" + transition]


@contextlib.contextmanager
def only(group, is_kept):
    """Hides a group's other instances from moto, which takes each one that is listed for one in service."""
    hidden = [s for s in group.instance_states if not is_kept(s)]
    group.instance_states = [s for s in group.instance_states if s not in hidden]
    try:
        yield
    finally:
        group.instance_states += hidden


def is_capacity(state):
    return state.lifecycle_state in ("InService", "Pending:Wait")


FakeAutoScalingGroup.active_instances = lambda group: [s for s in group.instance_states if is_capacity(s)]


@rule(FakeAutoScalingGroup, "set_desired_capacity")
def scaled_without_leaving(known, self, capacity):
    with only(self, is_capacity):
        known(self, capacity)


@rule(AutoScalingBackend, "attach_instances")
def attached_without_leaving(known, self, group_name, instance_ids):
    with only(existing(self, group_name), is_capacity):
        known(self, group_name, instance_ids)


@rule(AutoScalingBackend, "update_attached_target_groups")
def registered_if_running(known, self, group_name):
    with only(self.autoscaling_groups[group_name], lambda s: is_capacity(s) and s.instance.state == "running"):
        known(self, group_name)


def remembered_launch_template(state):
    """A group goes on listing a terminated instance, whose tags no longer say what it was launched from."""
    now = launched_from(state)
    if now and now["Version"]:
        state.last_launch_template = now
    return getattr(state, "last_launch_template", now)


InstanceState.launch_template = property(remembered_launch_template)


def leave(state, lifecycle_state):
    """The group launches a replacement without waiting for the instance to be gone."""
    state.lifecycle_state = lifecycle_state
    state.auto_scaling_group.set_desired_capacity(state.auto_scaling_group.desired_capacity)


# An instance that EC2 has terminated is InService until the group's health check fails. It then waits for the termination hook, which
# nothing here completes ("Amazon EC2 Auto Scaling instance lifecycle").
@rule(AutoScalingBackend, "notify_terminate_instances")
def noticed_late(known, self, instance_ids):
    def notice(state):
        if is_capacity(state) and state in state.auto_scaling_group.instance_states:
            timeouts = hook_timeouts(state.auto_scaling_group, "TERMINATING")
            leave(state, "Terminating:Wait" if timeouts else "Terminating")
            later(max(timeouts, default=1), forget, state)

    def forget(state):
        """moto would also register the group's other instances with its target groups again, even one that is being drained."""
        group = state.auto_scaling_group
        group.instance_states = [s for s in group.instance_states if s is not state]

    unnoticed = {s.instance.id: s for s in states_of(self, instance_ids) if is_capacity(s)}
    for state in unnoticed.values():
        later(HEALTH_CHECK_SECONDS, notice, state)
    known(self, [i for i in instance_ids if i not in unnoticed])


# An instance is Detaching before it leaves its group ("Amazon EC2 Auto Scaling instance lifecycle").
@rule(AutoScalingBackend, "detach_instances")
def detached_late(known, self, group_name, instance_ids, should_decrement):
    states = states_of(self, instance_ids)
    for state in states:
        state.auto_scaling_group.desired_capacity -= 1 if should_decrement else 0
        leave(state, "Terminating:Proceed" if state.lifecycle_state == "Terminating:Wait" else "Detaching")
    later(DETACHING_SECONDS, known, self, group_name, instance_ids, False)
    return [moto.autoscaling.models.DetachInstanceActivity(s.instance) for s in states]


# moto detaches an instance in order to terminate it. In AWS it is Terminating until it is gone, with a hook or without one
# ("Amazon EC2 Auto Scaling instance lifecycle").
@rule(AutoScalingBackend, "terminate_instance")
def never_detaching(known, self, instance_id, should_decrement):
    activity = known(self, instance_id, should_decrement)
    for state in states_of(self, [instance_id]):
        if state.lifecycle_state == "Detaching":
            state.lifecycle_state = "Terminating"
    return activity


# A new instance is in Pending:Wait until its launch hook is completed. kOps's hook abandons it after the timeout
# (v1.36.2:pkg/model/awsmodel/autoscalinggroup.go), and the group then terminates it.
@rule(FakeAutoScalingGroup, "replace_autoscaling_group_instances")
def waits_for_launch_hook(known, self, count, tags):
    def abandon(state):
        if state.lifecycle_state == "Pending:Wait":
            state.instance.ec2_backend.terminate_instances([state.instance.id])

    before = list(self.instance_states)
    known(self, count, tags)
    for timeout in hook_timeouts(self, "LAUNCHING"):
        for state in self.instance_states:
            if state not in before:
                state.lifecycle_state = "Pending:Wait"
                later(timeout, abandon, state)


# A group whose policy asks for no On-Demand capacity launches Spot Instances (Auto Scaling API Reference, InstancesDistribution).
@rule(FakeAutoScalingGroup, "replace_autoscaling_group_instances")
def as_spot_instances(known: Callable[..., None], self: FakeAutoScalingGroup, count: int, tags: dict[str, str]) -> None:
    known(self, count, tags)
    distribution = (self.mixed_instances_policy or {}).get("InstancesDistribution")
    if distribution and not int(distribution["OnDemandBaseCapacity"]) and not int(distribution["OnDemandPercentageAboveBaseCapacity"]):
        for state in self.instance_states:
            state.instance.lifecycle = "spot"


# A launch for which EC2 has no capacity is a failed activity ("Troubleshoot Amazon EC2 Auto Scaling: EC2 instance launch failures").
failed_launches: dict[str, dict[str, object]] = {}


@rule(FakeAutoScalingGroup, "replace_autoscaling_group_instances")
def within_capacity(known: Callable[..., None], self: FakeAutoScalingGroup, count: int, tags: dict[str, str]) -> None:
    failed_launches.pop(self.name, None)
    if not any(tag["Key"] == "e2e/no-capacity" for tag in self.tags):
        known(self, count, tags)
        return
    failed_launches[self.name] = {
        "ActivityId": "failed", "AutoScalingGroupName": self.name, "StatusCode": "Failed", "StartTime": datetime.datetime.now(datetime.UTC),
        "StatusMessage": f"We currently do not have sufficient {self.instance_type} capacity in the Availability Zone you requested",
    }


def describe_scaling_activities(self: AutoScalingResponse) -> ActionResult:
    failed = failed_launches.get(self._get_param("AutoScalingGroupName"))
    return ActionResult({"Activities": [failed] if failed else []})


AutoScalingResponse.describe_scaling_activities = describe_scaling_activities


def complete_lifecycle_action(self):
    for state in states_of(self.autoscaling_backend, [self._get_param("InstanceId")]):
        if state.lifecycle_state == "Pending:Wait":
            state.lifecycle_state = "InService"
    return EmptyResult()


AutoScalingResponse.complete_lifecycle_action = complete_lifecycle_action


# kOps chooses a default instance type by the zones in which it can be reserved (v1.36.2:upup/pkg/fi/cloudup/awsup/aws_cloud.go,
# zonesWithInstanceType). Here each type can be reserved in each zone.
def describe_reserved_instances_offerings(self):
    return ActionResult({"ReservedInstancesOfferings": [
        {"InstanceType": self._get_param("InstanceType"), "AvailabilityZone": zone.name} for zone in self.ec2_backend.describe_availability_zones()
    ]})


EC2Response.describe_reserved_instances_offerings = describe_reserved_instances_offerings

# The cloud controller asks for each instance's place in the network, and accepts none (k8s.io/cloud-provider-aws v1.34.1,
# pkg/providers/v1/topology.go:116).
EC2Response.describe_instance_topology = lambda self: ActionResult({"Instances": []})


# truths.py gives every load balancer the same address in a subnet, and a bastion has a load balancer of its own.
@rule(EC2Backend, "create_network_interface")
def at_a_free_address(known, self, subnet, private_ip_address, *args, **kwargs):
    if (kwargs.get("description") or "").startswith("ELB net/"):
        while any(interface.private_ip_address == private_ip_address for interface in self.enis.values()):
            private_ip_address = str(ipaddress.ip_address(private_ip_address) + 1)
    return known(self, subnet, private_ip_address, *args, **kwargs)


# The cloud controller sends the calls of several goroutines as one, which can name an instance twice. moto fails on that.
@rule(EC2Backend, "get_reservations_by_instance_ids")
def each_once(known, self, instance_ids, *args, **kwargs):
    return known(self, list(dict.fromkeys(instance_ids)), *args, **kwargs)


# An address that another interface has is moved only with AllowReassignment (EC2 API Reference, AssignPrivateIpAddresses). The interface of
# a terminated instance is deleted with it, as kOps's launch templates say.
@rule(EC2Response, "assign_private_ip_addresses")
def reassigned(known: Callable[..., ActionResult], self: EC2Response) -> ActionResult:
    wanted = self._get_param("PrivateIpAddresses", [])
    for interface in self.ec2_backend.enis.values():
        kept = [a for a in interface.private_ip_addresses if a["PrivateIpAddress"] not in wanted]
        if interface.id == self._get_param("NetworkInterfaceId") or kept == interface.private_ip_addresses:
            continue
        if interface.instance and interface.instance.state == "running" and not self._get_bool_param("AllowReassignment"):
            raise InvalidParameterValueError(wanted[0])
        interface.private_ip_addresses = kept
    return known(self)


# A route whose instance has been terminated is a blackhole (EC2 API Reference, Route), which the cloud controller manager deletes.
Route.state = property(lambda route: "blackhole" if route.instance and route.instance.state != "running" else "active")
