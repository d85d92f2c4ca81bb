package cluster

import (
	"bytes"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/humanize"
)

// Many users keep a template or Terraform files in git instead of a manifest. Parse errors about those files would not
// help.

const exportAdvice = `export the manifest with "kops get --name NAME -o yaml", or leave out -f and name the cluster`

var (
	terraformBlock = regexp.MustCompile(`(?m)^(?:(?:resource|data|module|variable|output|provider) +"[^"\n]+"[^\n:]*|locals *|terraform *|include[^\n:]*|inputs *= *)\{|\A(?:#.*\n|\s)*\w+ *= *["\[{]`)
	terraformJSON  = regexp.MustCompile(`\A\s*\{[^{]*"(?:terraform_version|resource|locals|provider)"\s*:`)
	// fullSpecWarning matches the lines with which kops get cluster --full begins.
	fullSpecWarning = regexp.MustCompile(`\A\s*(?://.*\s+){2}`)
	// placeholder matches those of Go and Jinja templates, envsubst and Terraform's templatefile, and ERB.
	placeholder = regexp.MustCompile(`\{\{[^\n]*?\}\}|\{%[^\n]*?%\}|[$%]\{[^}\n]+\}|<%[^\n]*?%>|\$[A-Za-z_]\w{2,}`)
)

// explainNonManifest replaces the parse errors with a single explanation if the input is a Terraform file, a
// completed spec or an unrendered template.
func (r *reader) explainNonManifest() {
	for _, p := range r.sources {
		if terraformBlock.Match(p.Data) || terraformJSON.Match(p.Data) {
			r.errs, r.dropped = nil, 0
			r.errorf(p.lineOffset+1, "this is a Terraform file, not a kOps manifest; %s", exportAdvice)
			return
		}
		if fullSpecWarning.Match(p.Data) {
			r.errs, r.dropped = nil, 0
			r.errorf(p.lineOffset+1, "this is the output of kops get --full, which has kOps's defaults and no instance groups; leave out --full: %s", exportAdvice)
			return
		}
	}
	for _, f := range r.errs {
		if f.line == 0 {
			continue
		}
		// The YAML parser may notice a placeholder only in the line after it.
		p, line := r.locateLine(f.line)
		for _, n := range []int{line, line + 1, line - 1} {
			if found := placeholder.Find(codeOfLine(p.Data, n)); found != nil {
				r.refuseTemplate(p.lineOffset+n, string(found))
				return
			}
		}
	}
}

// codeOfLine returns a line without its comment.
func codeOfLine(data []byte, number int) []byte {
	for line := range bytes.Lines(data) {
		if number--; number == 0 {
			code, _, _ := bytes.Cut(line, []byte("#"))
			return code
		}
	}
	return nil
}

// decidingFields are fields on which a verdict depends, and in whose real values nothing looks like a placeholder. Scripts,
// policies and file contents may have any text.
var decidingFields = []string{"kubernetesVersion", "version", "image", "machineType", "configBase", "manager", "zone", "networkID", "id"}

// refusePlaceholders finds the placeholders of a template that is valid YAML, and reports whether there is one.
func (r *reader) refusePlaceholders(n *yaml.Node) bool {
	for i, child := range n.Content {
		isValue := n.Kind == yaml.MappingNode && i%2 == 1
		switch {
		case n.Kind == yaml.MappingNode && !isValue && child.Kind == yaml.MappingNode: // how YAML reads {{ .name }}
			r.refuseTemplate(child.Line, "{{ … }}")
		case isValue && slices.Contains(decidingFields, n.Content[i-1].Value) && placeholder.MatchString(child.Value):
			r.refuseTemplate(child.Line, placeholder.FindString(child.Value))
		case !r.refusePlaceholders(child):
			continue
		}
		return true
	}
	return false
}

// refuseTemplate replaces all errors so far by one: that the input is an unrendered template with placeholder found.
func (r *reader) refuseTemplate(line int, found string) {
	r.errs, r.dropped = nil, 0
	r.errorf(line, "this is a template that has not been rendered (%s); render it first, for example with kops toolbox template, or %s",
		humanize.Short(found), exportAdvice)
}
