package cloudtest

import (
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
)

// realAWS replaces the partition of kOps's tests, and their store by the bucket that their policies name for it.
var realAWS = strings.NewReplacer("arn:aws-test:", "arn:aws:", "memfs://", "s3://placeholder-read-bucket/")

// aws answers as the query APIs of EC2, Auto Scaling, Elastic Load Balancing and IAM do, by their API references, for a cluster that
// was never updated. A resource's ID is Terraform's reference to it.
func (s *Site) aws() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		action := r.FormValue("Action")
		if result, ok := s.ec2()[action]; ok {
			writeXML(w, action+"Response", result, "item")
			return
		}
		all := s.iam(r.FormValue("InstanceProfileName") + r.FormValue("RoleName"))
		maps.Copy(all, s.balancing())
		all["DescribeAutoScalingGroups"] = object{"AutoScalingGroups": each(s.applied.Groups, s.scalingGroup)}
		if all[action] == nil {
			http.NotFound(w, r)
			return
		}
		writeXML(w, action+"Response", object{action + "Result": all[action]}, "member")
	})
}

// writeXML writes a value as an element; item is what those of lists are called.
func writeXML(w io.Writer, name string, value any, item string) {
	fmt.Fprintf(w, "<%s>", name)
	switch v := value.(type) {
	case object:
		for k, field := range v {
			writeXML(w, k, field, item)
		}
	case []object:
		for _, o := range v {
			writeXML(w, item, o, item)
		}
	case []string:
		for _, text := range v {
			writeXML(w, item, text, item)
		}
	default:
		fmt.Fprint(w, html.EscapeString(fmt.Sprint(v)))
	}
	fmt.Fprintf(w, "</%s>", name)
}

func each[T any](items []T, convert func(T) object) (all []object) {
	for _, item := range items {
		all = append(all, convert(item))
	}
	return all
}

func (r resource) id() string { return r.kind + "." + r.name + ".id" }

func (r resource) tags(key, value string) (all []object) {
	for k, v := range r.mapping("tags") {
		all = append(all, object{key: k, value: v})
	}
	for _, b := range r.blocks {
		if b.kind == "tag" {
			all = append(all, object{key: b.text("key"), value: b.text("value")})
		}
	}
	return all
}

func (s *Site) scalingGroup(g cluster.Group) object {
	r := s.linked("aws_autoscaling_group." + s.resourceOf(g).name)
	template := object{"LaunchTemplateId": r.block("launch_template").text("id"), "Version": 1}
	return object{
		"AutoScalingGroupName": r.text("name"), "MinSize": r.number("min_size"), "MaxSize": r.number("max_size"), "DesiredCapacity": r.number("min_size"),
		"LaunchTemplate": template, "Tags": r.tags("Key", "Value"), "TargetGroupARNs": r.list("target_group_arns"),
		"Instances": each(s.of(g.Name), func(m *machine) object {
			return object{"InstanceId": s.id(m), "LifecycleState": "InService", "LaunchTemplate": template}
		}),
	}
}

func (s *Site) ec2() object {
	instance := func(m *machine) object {
		r := s.resourceOf(m.group)
		return object{
			"instanceId": s.id(m), "privateIpAddress": m.addr, "instanceState": object{"name": "running"},
			"tagSet":   r.block("tag_specifications").tags("key", "value"),
			"groupSet": each(r.block("network_interfaces").list("security_groups"), func(id string) object { return object{"groupId": id} }),
		}
	}
	version := func(g cluster.Group) object {
		r := s.resourceOf(g)
		return object{"launchTemplateId": r.id(), "launchTemplateName": r.text("name"), "versionNumber": 1, "defaultVersion": true, "launchTemplateData": object{
			"userData":            base64Of(s.template(g.Name).userData),
			"iamInstanceProfile":  object{"name": s.linked(r.block("iam_instance_profile").text("name")).text("name")},
			"networkInterfaceSet": []object{{"groupSet": object{"groupId": r.block("network_interfaces").list("security_groups")[0]}}},
		}}
	}
	address := func(r resource) object {
		return object{"description": "ELB net/" + r.text("name") + "/1", "privateIpAddress": GoldenVIP, "privateIpAddressesSet": []object{{"privateIpAddress": GoldenVIP}}}
	}
	return object{
		"DescribeInstances":              object{"reservationSet": []object{{"instancesSet": each(s.machines, instance)}}},
		"DescribeLaunchTemplateVersions": object{"launchTemplateVersionSet": each(s.applied.Groups, version)},
		"DescribeNetworkInterfaces":      object{"networkInterfaceSet": each(s.all("aws_lb"), address)},
		"DescribeSecurityGroups":         object{"securityGroupInfo": each(s.all("aws_security_group"), s.securityGroup)},
	}
}

func (g Golden) securityGroup(group resource) object {
	rules := map[string][]object{}
	for _, r := range g.all("aws_security_group_rule") {
		if r.text("security_group_id") != group.id() {
			continue
		}
		rules[r.text("type")] = append(rules[r.text("type")], object{
			"ipProtocol": r.text("protocol"), "fromPort": r.number("from_port"), "toPort": r.number("to_port"),
			"ipRanges": each(r.list("cidr_blocks"), func(cidr string) object { return object{"cidrIp": cidr} }),
			"groups":   each(strings.Fields(r.text("source_security_group_id")), func(id string) object { return object{"groupId": id} }),
		})
	}
	return object{"groupId": group.id(), "groupName": group.text("name"), "ipPermissions": rules["ingress"], "ipPermissionsEgress": rules["egress"]}
}

func (s *Site) balancing() object {
	return object{
		"DescribeLoadBalancers": object{"LoadBalancers": each(s.all("aws_lb"), func(r resource) object {
			return object{
				"LoadBalancerArn": r.id(), "LoadBalancerName": r.text("name"), "Type": r.text("load_balancer_type"), "SecurityGroups": r.list("security_groups"),
				"Scheme": map[string]string{"true": "internal", "false": "internet-facing"}[r.text("internal")],
			}
		})},
		"DescribeTags": object{"TagDescriptions": each(s.all("aws_lb"), func(r resource) object {
			return object{"ResourceArn": r.id(), "Tags": r.tags("Key", "Value")}
		})},
		"DescribeListeners": object{"Listeners": each(s.all("aws_lb_listener"), func(r resource) object {
			forward := object{"Type": "forward", "TargetGroupArn": r.block("default_action").text("target_group_arn")}
			return object{"Port": r.number("port"), "Protocol": r.text("protocol"), "DefaultActions": []object{forward}}
		})},
		"DescribeTargetGroups": object{"TargetGroups": each(s.all("aws_lb_target_group"), func(r resource) object {
			return object{
				"TargetGroupArn": r.id(), "Port": r.number("port"), "LoadBalancerArns": []string{s.all("aws_lb")[0].id()},
				"HealthCheckProtocol": r.block("health_check").text("protocol"), "HealthCheckPath": r.block("health_check").text("path"),
			}
		})},
		"DescribeTargetHealth": object{"TargetHealthDescriptions": each(s.controlPlane(), func(m *machine) object {
			return object{"Target": object{"Id": s.id(m)}, "TargetHealth": object{"State": "healthy"}}
		})},
	}
}

// iam answers about a role. kOps gives its profile and its policy the same name.
func (g Golden) iam(name string) object {
	policy := g.linked("aws_iam_role_policy." + strings.ReplaceAll(name, ".", "-"))
	return object{
		"GetInstanceProfile":       object{"InstanceProfile": object{"Roles": []object{{"RoleName": name}}}},
		"ListRolePolicies":         object{"PolicyNames": []string{name}},
		"GetRolePolicy":            object{"PolicyDocument": url.PathEscape(policy.text("policy"))},
		"ListAttachedRolePolicies": object{},
	}
}
