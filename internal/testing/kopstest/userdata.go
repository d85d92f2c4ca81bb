package kopstest

import (
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
)

// withParts returns a group's user-data: nodeup's script, in a MIME message if the group has additionalUserData
// (v1.36.2:pkg/model/resources/nodeup.go).
func (k *run) withParts(ctx context.Context, group, script string) (string, error) {
	type part struct{ Name, Type, Content string }
	var doc struct {
		Spec struct {
			Parts []part `yaml:"additionalUserData"`
		}
	}
	o, err := k.Store.Get(ctx, store.Paths(k.name).Group(group))
	if err == nil {
		err = spec.Decode(o.Data, &doc)
	}
	if err != nil || len(doc.Spec.Parts) == 0 {
		return script, err
	}
	text := "Content-Type: multipart/mixed; boundary=\"MIMEBOUNDARY\"\r\n\r\n"
	for _, p := range append([]part{{"nodeup.sh", "text/x-shellscript", script}}, doc.Spec.Parts...) {
		text += fmt.Sprintf("--MIMEBOUNDARY\r\nContent-Disposition: attachment; filename=%q\r\nContent-Type: %s\r\n\r\n%s\r\n", p.Name, p.Type, p.Content)
	}
	return text + "--MIMEBOUNDARY--\r\n", nil
}
