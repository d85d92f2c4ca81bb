//go:build (kops || bench) && full

package cluster

import (
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// jsonTargets are the prefixes of X-Amz-Target, for the services whose parameters are JSON.
var jsonTargets = map[string]string{"sqs": "AmazonSQS", "events": "AWSEvents", "ssm": "AmazonSSM"}

// call does what an operator does by hand, and returns the answer. Muster has no client for some of these services. A line is one of:
//
//	SERVICE ACTION NAME=VALUE...
//	SERVICE ACTION JSON
//	kops ARGUMENT...
//	store PATH [OLD NEW]
//
// It may have the placeholders of [setup.expand]. In a VALUE, %20 is a space and %0A a line break. The service elb is that of Classic Load Balancers.
func (s *setup) call(line string) string {
	s.Helper()
	words := strings.Fields(s.expand(line))
	service, action, parameters := words[0], words[1], words[2:]
	switch service {
	case "kops":
		return s.kopsBefore(words[1:]...)
	case "store":
		return s.editObject(action, parameters...)
	}
	version := map[string]string{"elasticloadbalancing": "2015-12-01", "elb": "2012-06-01"}[service]
	if service == "elb" {
		service = "elasticloadbalancing"
	}
	header := http.Header{"Authorization": {"AWS4-HMAC-SHA256 Credential=test/20270101/us-east-1/" + service + "/aws4_request, SignedHeaders=host, Signature=0"}}
	body := strings.Join(parameters, " ")
	if target, ok := jsonTargets[service]; ok {
		header.Set("Content-Type", "application/x-amz-json-1.1")
		header.Set("X-Amz-Target", target+"."+action)
	} else {
		form := url.Values{"Action": {action}, "Version": {version}}
		for _, parameter := range parameters {
			name, value, _ := strings.Cut(parameter, "=")
			form.Set(name, strings.NewReplacer("%20", " ", "%0A", "\n").Replace(value))
		}
		header.Set("Content-Type", "application/x-www-form-urlencoded")
		body = form.Encode()
	}
	request, err := http.NewRequestWithContext(s.Context(), http.MethodPost, s.aws, strings.NewReader(body))
	if err != nil {
		s.Fatal(err)
	}
	request.Header = header
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		s.Fatal(err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		s.Errorf("%s: %s, %v\n%.500s", line, response.Status, err, answer)
	}
	return string(answer)
}

// editObject replaces texts in an object of the cluster's state store, and returns it.
func (s *setup) editObject(path string, oldNew ...string) string {
	s.Helper()
	o, err := s.store.Get(s.Context(), s.name+"/"+path)
	text := strings.NewReplacer(oldNew...).Replace(string(o.Data))
	if err == nil && text != string(o.Data) {
		_, err = s.store.Put(s.Context(), o.Key, []byte(text), o.Version)
	}
	if err != nil {
		s.Fatal(err)
	}
	return text
}

var placeholder = regexp.MustCompile(`\{[a-z][\w./-]*\}`)

// lookups have, for a placeholder, a call and the pattern of the value in its answer.
var lookups = map[string][2]string{
	"balancer": {"elasticloadbalancing DescribeLoadBalancers", `<LoadBalancerArn>([^<]+)`}, // each cluster has one NLB
	"classic":  {"elb DescribeLoadBalancers", `<LoadBalancerName>(api-[^<]+)`},
	"listener": {"elasticloadbalancing DescribeListeners LoadBalancerArn={balancer}", `<ListenerArn>([^<]+)`},
	"targets":  {"elasticloadbalancing DescribeTargetGroups", `<TargetGroupArn>([^<]+/(?:tcp|bastion)-[^<]+)`},
	// The emulator clears a queue's policy unless each change repeats it.
	"queue-policy": {`sqs GetQueueAttributes {"QueueUrl":"prod-k8s-local-nth","AttributeNames":["Policy"]}`, `"Policy": *(".*")`},
	"provider":     {"iam ListOpenIDConnectProviders", `<Arn>([^<]+)`},
	"key":          {"ec2 DescribeKeyPairs", `<keyPairId>([^<]+)`},
	"ipv6":         {"ec2 DescribeVpcs VpcId.1={vpc/prod.k8s.local}", `(?s)<ipv6CidrBlockAssociationSet>.*?<associationId>([^<]+)`},
	"association":  {"ec2 DescribeRouteTables RouteTableId.1={route-table/prod.k8s.local}", `<routeTableAssociationId>([^<]+)`},
}

// expand replaces {TYPE/NAME} with the ID of the resource of EC2 that has that name, and {KEY} with the result of one of the lookups.
func (s *setup) expand(text string) string {
	s.Helper()
	return placeholder.ReplaceAllStringFunc(text, func(match string) string {
		key := strings.Trim(match, "{}")
		lookup := lookups[key]
		if kind, name, ok := strings.Cut(key, "/"); ok {
			lookup = [2]string{"ec2 DescribeTags Filter.1.Name=key Filter.1.Value.1=Name Filter.2.Name=value Filter.2.Value.1=" + name, `<resourceId>(` + idPrefixes[kind] + `-\w+)`}
		}
		found := regexp.MustCompile(lookup[1]).FindStringSubmatch(s.call(lookup[0]))
		if found == nil {
			s.Errorf("there is no %s", key)
			return key
		}
		return found[1]
	})
}

var idPrefixes = map[string]string{
	"vpc": "vpc", "subnet": "subnet", "dhcp-options": "dopt", "internet-gateway": "igw", "route-table": "rtb", "security-group": "sg",
	"volume": "vol", "natgateway": "nat", "elastic-ip": "eipalloc",
}
