"""moto's AWS server on a port of the system's choosing, which it prints.

moto makes no network interfaces for a network load balancer and has no filter by their type; both are added: an
interface counts as a load balancer's by its description, as AWS words it. Nor does it start instances from a second
version of a launch template, whose user-data it keeps in another form, or delete versions. What moto works out anew for
each request though it is always the same, is remembered: that was a third of its time. The server ends with its
standard input.
"""
import functools
import io
import os
import re
import sys
import threading

import moto.backends
import moto.core.responses
from moto.core.responses import ActionResult
from moto.core.serialize import XFormedAttributePicker
from moto.core.types import Base64EncodedString
from moto.ec2.models import EC2Backend
from moto.ec2.models.elastic_network_interfaces import NetworkInterface
from moto.ec2.models.launch_templates import LaunchTemplate, LaunchTemplateVersion
from moto.ec2.responses import EC2Response
from moto.moto_server.werkzeug_app import DomainDispatcherApplication, create_backend_app
from moto.s3.responses import S3Response
from moto.servicequotas.models import ServiceQuotasBackend
from werkzeug.serving import WSGIRequestHandler, make_server
from werkzeug.wrappers import Request, Response


MODULES = frozenset(moto.backends.list_of_moto_modules())  # it lists a directory
moto.backends.list_of_moto_modules = lambda: MODULES
moto.core.responses.method_names_from_class = functools.cache(moto.core.responses.method_names_from_class)


def remembered(possible_keys):
    """The names that an attribute may have: they depend on its shape, and on the class of what has it."""
    known = {}

    def possible(self, context):
        of = (type(self), type(context.obj), context.key, id(context.shape))
        if of not in known:
            known[of] = (tuple(dict.fromkeys(possible_keys(self, context))), context.shape)  # kept, so that its id is
        return known[of][0]

    return possible


XFormedAttributePicker.get_possible_keys = remembered(XFormedAttributePicker.get_possible_keys)


class Quiet(WSGIRequestHandler):
    protocol_version = "HTTP/1.1"

    def log(self, *args):
        pass


def kind(interface):
    return "network_load_balancer" if (interface.description or "").startswith("ELB net/") else "interface"


def filtered(interface, name, method_name=None, known=NetworkInterface.get_filter_value):
    return kind(interface) if name == "interface-type" else known(interface, name, method_name)


NetworkInterface.get_filter_value = filtered
NetworkInterface.interface_type = property(kind, lambda interface, value: None)


def user_data(version):
    data = version.data.get("UserData")
    return Base64EncodedString(data) if isinstance(data, str) else data


LaunchTemplateVersion.user_data = property(user_data)


def living_versions(self, *args, known=EC2Backend.describe_launch_template_versions, **kwargs):
    return [(template, v) for template, v in known(self, *args, **kwargs) if not getattr(v, "deleted", False)]


EC2Backend.describe_launch_template_versions = living_versions


# The latest version is the highest that is left, and no number is used twice (see Operator.RevertTemplate; EC2 User Guide,
# "Delete a launch template version").
def latest_version(self):
    return [v for v in self.versions if not getattr(v, "deleted", False)][-1]


def get_version(self, number, known=LaunchTemplate.get_version):
    return self.latest_version() if str(number).lower() == "$latest" else known(self, number)


LaunchTemplate.latest_version, LaunchTemplate.get_version = latest_version, get_version


def delete_versions(self):
    backend, name = self.ec2_backend, self._get_param("LaunchTemplateName")
    template = backend.get_launch_template_by_name(name) if name else backend.get_launch_template(self._get_param("LaunchTemplateId"))
    done, refused = [], []
    for number in self._get_param("Versions", []):
        version = template.get_version(number)
        entry = {"LaunchTemplateId": template.id, "LaunchTemplateName": template.name, "VersionNumber": version.number}
        if getattr(version, "deleted", False):  # EC2 API Reference, ResponseError
            refused.append({**entry, "ResponseError": {"Code": "launchTemplateVersionDoesNotExist", "Message": "The version does not exist"}})
        elif template.is_default(version):
            refused.append({**entry, "ResponseError": {"Code": "unexpectedError", "Message": "Cannot delete default version"}})
        else:
            version.deleted = True
            done.append(entry)
    return ActionResult({
        "SuccessfullyDeletedLaunchTemplateVersions": done, "UnsuccessfullyDeletedLaunchTemplateVersions": refused,
    })


EC2Response.delete_launch_template_versions = delete_versions


def ample_quota(self, service_code, quota_code):
    """moto has no quotas of EC2, and launches any number of instances."""
    return {"ServiceCode": service_code, "QuotaCode": quota_code, "Value": 100000.0}


ServiceQuotasBackend.get_service_quota = ample_quota


conditional = threading.Lock()  # of a write to S3, whose version moto compares before it stores


def alone(self, *args, known=S3Response.key_response, **kwargs):
    with conditional:
        return known(self, *args, **kwargs)


S3Response.key_response = alone


QUESTION = re.compile(rb"(?:^|&)Action=(Describe|Get|List)")
JSON_QUESTION = re.compile(r"\.(Describe|Get|List)")  # in the header X-Amz-Target, as SQS and EventBridge have it


made = {}  # answers to changes, by the SDK's id of the call


def once(app, request):
    """On a busy machine Go's SDK can lose an answer that comes over loopback at once, and calls again. It then gets that answer."""
    call = request.headers.get("Amz-Sdk-Invocation-Id")
    if call in made:
        return Response(*made[call])
    answer = Response.from_app(app, request.environ, True)
    if call and answer.status_code == 200:
        made[call] = (answer.get_data(), answer.status_code, list(answer.headers))
    return answer


def unchanged(app):
    """Tests look at the cloud again and again: a question gets its last answer until anything else is called. S3 has no part
    in that."""
    @Request.application
    def serve(request):
        target = request.headers.get("X-Amz-Target", "")
        scope = request.headers.get("Authorization", "").partition(",")[0] + target  # key, region, service and operation
        body = request.get_data()
        request.environ["wsgi.input"] = io.BytesIO(body)
        if not QUESTION.search(body) and not JSON_QUESTION.search(target):
            return change(once, app, request)
        with world:
            if (scope, body) not in answered:
                answer = Response.from_app(app, request.environ, True)
                answered[scope, body] = (answer.get_data(), answer.status_code, list(answer.headers))
            return Response(*answered[scope, body])

    return lambda environ, begin: (app if "/s3/" in environ.get("HTTP_AUTHORIZATION", "") else serve)(environ, begin)


def end_with_input():
    sys.stdin.read()
    os._exit(0)


aws = EventuallyConsistent(unchanged(DomainDispatcherApplication(create_backend_app)))
server = make_server("127.0.0.1", 0, aws, threaded=True, request_handler=Quiet)
print(server.server_port, flush=True)
threading.Thread(target=end_with_input, daemon=True).start()
server.serve_forever()
