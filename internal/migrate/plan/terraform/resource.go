package terraform

import (
	"regexp"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
)

// A resource is a resource block of kubernetes.tf.
type resource struct {
	address string // TYPE.NAME
	typ     string
	// key is the path in the bucket, for an object.
	key string
	// files are the files below data/ that it refers to, by argument.
	files map[string]string
	// deps are the resources that it refers to. Terraform applies them with it.
	deps []*resource
}

// kOps writes each top-level block from column 0 to a brace in column 0, and one argument a line. terraform fmt keeps that.
var (
	resourceStart = regexp.MustCompile(`^resource "([^"]+)" "([^"]+)" \{`)
	argument      = regexp.MustCompile(`^\s+"?([\w-]+)"?\s*=\s*(.*)`)
	dataFile      = regexp.MustCompile(`\$\{path\.module\}/(data/[^"]+)"`)
	reference     = regexp.MustCompile(`[a-z][a-z0-9_]*\.[A-Za-z_][\w-]*`)
)

// parseResources reads the resources of a configuration that kOps generated. It is no parser of Terraform's language.
func parseResources(config string) (all []*resource) {
	var current *resource
	references := map[*resource][]string{}
	for line := range strings.Lines(strings.TrimPrefix(config, "\ufeff")) {
		line = strings.TrimRight(line, " \t\r\n")
		if m := resourceStart.FindStringSubmatch(line); m != nil {
			current = &resource{address: m[1] + "." + m[2], typ: m[1], files: map[string]string{}}
			all = append(all, current)
		} else if line == "}" {
			current = nil
		} else if current != nil {
			current.readArgument(line)
			references[current] = append(references[current], reference.FindAllString(line, -1)...)
		}
	}
	byAddress := make(map[string]*resource, len(all))
	for _, r := range all {
		byAddress[r.address] = r
	}
	for r, addresses := range references {
		for _, address := range addresses {
			if needed := byAddress[address]; needed != nil {
				r.deps = append(r.deps, needed)
			}
		}
	}
	return all
}

// readArgument parses a "name = value" line, and records the data file or the state store path that it names.
func (r *resource) readArgument(line string) {
	m := argument.FindStringSubmatch(line)
	if m == nil {
		return
	}
	name, value := m[1], m[2]
	if file := dataFile.FindStringSubmatch(value); file != nil {
		r.files[name] = file[1]
	}
	if name == keyArgument(r.typ) {
		r.key = strings.Trim(value, `"`)
	}
}

// withDependencies returns some resources and all that they depend on.
func withDependencies(some []*resource) map[*resource]bool {
	all := map[*resource]bool{}
	var add func(*resource)
	add = func(r *resource) {
		if !all[r] {
			all[r] = true
			for _, needed := range r.deps {
				add(needed)
			}
		}
	}
	for _, r := range some {
		add(r)
	}
	return all
}

// keyArgument returns the Terraform argument with a state store object's path; empty for other resource types.
func keyArgument(typ string) string {
	for _, o := range kops.ObjectResources() {
		if o.Type == typ {
			return o.Key
		}
	}
	return ""
}

// Kinds of resources, by the words in their types that the providers of all clouds share.
var (
	balancerType = regexp.MustCompile(`_lb($|_)|_elb$|load_?balancer|forwarding_rule|backend_service|health_check|target_pool|compute_address`)
	firewallType = regexp.MustCompile(`security_group|firewall`)
	policyType   = regexp.MustCompile(`iam_role_policy|iam_binding`)
	// existingType matches what a running cluster has already. If Terraform wants to create it, it has the wrong state.
	existingType = regexp.MustCompile(`_(vpc|network|subnet|subnetwork|volume|disk|launch_template|autoscaling_group|instance_group_manager|scale_set)$`)
)
