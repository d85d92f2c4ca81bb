package cloudtest

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// terraform is the resources of a configuration as kOps writes it: one argument or one end of a block a line. It is no parser
// of Terraform's language.
type terraform struct{ resources []resource }

// resource is a resource, or a block in one.
type resource struct {
	kind, name string
	args       map[string]any // string, []string, map[string]string; references and numbers are text
	blocks     []resource
}

// all returns the resources of a kind, in the order of the file.
func (c terraform) all(kind string) (out []resource) {
	for _, r := range c.resources {
		if r.kind == kind {
			out = append(out, r)
		}
	}
	return out
}

// linked returns the resource of a kind that a reference such as google_compute_network.a.id names.
func (c terraform) linked(reference string) resource {
	parts := strings.Split(reference, ".")
	for _, r := range c.resources {
		if len(parts) > 1 && r.kind == parts[0] && r.name == parts[1] {
			return r
		}
	}
	return resource{}
}

func (r resource) text(arg string) string   { s, _ := r.args[arg].(string); return s }
func (r resource) list(arg string) []string { l, _ := r.args[arg].([]string); return l }
func (r resource) mapping(arg string) map[string]string {
	m, _ := r.args[arg].(map[string]string)
	return m
}

func (r resource) number(arg string) int {
	n, _ := strconv.Atoi(r.text(arg))
	return n
}

func (r resource) block(kind string) resource {
	for _, b := range r.blocks {
		if b.kind == kind {
			return b
		}
	}
	return resource{}
}

// renamed returns the resource of a group as that of another. A group's name begins names, and is the value of labels, of tags
// and of a line in user-data.
func (r resource) renamed(from, to string) resource {
	if from == to {
		return r
	}
	name := regexp.MustCompile(`(^|=|InstanceGroupName: )` + regexp.QuoteMeta(from) + `\b`)
	rename := func(text string) string { return name.ReplaceAllString(text, "${1}"+to) }
	out := resource{kind: r.kind, name: rename(r.name), args: map[string]any{}, blocks: r.blocks}
	for key, arg := range r.args {
		switch arg := arg.(type) {
		case string:
			out.args[key] = rename(arg)
		case []string:
			out.args[key] = strings.Split(rename(strings.Join(arg, "\n")), "\n")
		case map[string]string:
			all := map[string]string{}
			for k, v := range arg {
				all[k] = rename(v)
			}
			out.args[key] = all
		}
	}
	return out
}

var (
	blockStart = regexp.MustCompile(`^(\w+)(?: "([^"]*)")?(?: "([^"]*)")? \{$`)
	argument   = regexp.MustCompile(`^("[^"]+"|[\w-]+) += (.*)$`)
	inFile     = regexp.MustCompile(`^(?:file(?:base64)?\()?"\$\{path\.module\}/([^"]+)"\)?$`)
	listed     = regexp.MustCompile(`"((?:[^"\\]|\\.)*)"|[^\[\], ]+`)
)

// parseTerraform reads a configuration. The contents of files take the place of their names.
func parseTerraform(text string, read func(name string) ([]byte, error)) (terraform, error) {
	var c terraform
	open := []*resource{{args: map[string]any{}}}
	var inMap map[string]string
	number := 0
	for line := range strings.Lines(text) {
		number++
		line = strings.TrimSpace(line)
		top := open[len(open)-1]
		arg := argument.FindStringSubmatch(line)
		start := blockStart.FindStringSubmatch(line)
		switch {
		case line == "":
		case line == "}" && inMap != nil:
			inMap = nil
		case line == "}" && len(open) > 1:
			open = open[:len(open)-1]
			parent := open[len(open)-1]
			if parent.blocks = append(parent.blocks, *top); len(open) == 1 && top.kind == "resource" {
				top.kind, top.name, _ = strings.Cut(top.name, "/")
				c.resources = append(c.resources, *top)
			}
		case start != nil:
			open = append(open, &resource{kind: start[1], name: start[2] + "/" + start[3], args: map[string]any{}})
		case arg != nil && arg[2] == "{":
			inMap = map[string]string{}
			top.args[strings.Trim(arg[1], `"`)] = inMap
		case arg != nil:
			v, err := value(arg[2], read)
			if err != nil {
				return c, fmt.Errorf("kubernetes.tf:%d: %w", number, err)
			}
			if s, ok := v.(string); ok && inMap != nil {
				inMap[strings.Trim(arg[1], `"`)] = s
			} else {
				top.args[strings.Trim(arg[1], `"`)] = v
			}
		default:
			return c, fmt.Errorf("kubernetes.tf:%d: %q is nothing that kOps wrote when this was made", number, line)
		}
	}
	return c, nil
}

func value(text string, read func(string) ([]byte, error)) (any, error) {
	if m := inFile.FindStringSubmatch(text); m != nil {
		data, err := read(m[1])
		return string(data), err
	}
	if strings.HasPrefix(text, "[") {
		list := []string{}
		for _, m := range listed.FindAllString(text, -1) {
			item, err := unquote(m)
			if err != nil {
				return nil, err
			}
			list = append(list, item)
		}
		return list, nil
	}
	return unquote(text)
}

func unquote(text string) (string, error) {
	if strings.HasPrefix(text, `"`) {
		return strconv.Unquote(text)
	}
	return text, nil
}
