package controlplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
)

// controlPlaneLabels are those without which kops-controller, which sets all others, is not scheduled. Their values are empty. They
// are the same in each release from 1.28 to 1.35 (BuildMandatoryControlPlaneLabels in kOps's pkg/nodelabels/builder.go).
var controlPlaneLabels = []string{
	"kops.k8s.io/kops-controller-pki",
	"node-role.kubernetes.io/control-plane",
	"node.kubernetes.io/exclude-from-external-load-balancers",
}

// nodeLabels is a Node reduced to its labels.
type nodeLabels struct {
	Metadata struct {
		Labels map[string]string `json:"labels"`
	} `json:"metadata"`
}

// ensureNodeLabels gives the node those of the control plane's labels that it lacks, and returns them.
func (c Config) ensureNodeLabels(ctx context.Context, api *apiClient, write bool) (lacking []string, err error) {
	object := "nodes/" + url.PathEscape(c.Node)
	var node, patch nodeLabels
	err = api.request(ctx, http.MethodGet, object, nil, &node)
	if r, ok := errors.AsType[statusError](err); ok && r.code == http.StatusNotFound {
		return nil, notReadyError{fmt.Errorf("the kubelet has not registered node %s", c.Node)}
	}
	if err != nil {
		return nil, fmt.Errorf("read node %s: %w", c.Node, err)
	}
	patch.Metadata.Labels = make(map[string]string)
	for _, label := range controlPlaneLabels {
		if value, has := node.Metadata.Labels[label]; !has || value != "" {
			lacking = append(lacking, label)
			patch.Metadata.Labels[label] = ""
		}
	}
	if len(lacking) == 0 || !write {
		return nil, nil
	}
	body, err := json.Marshal(patch)
	if err == nil {
		err = api.request(ctx, http.MethodPatch, object, body, &node)
	}
	if err != nil {
		return nil, fmt.Errorf("label node %s: %w", c.Node, err)
	}
	return lacking, nil
}
