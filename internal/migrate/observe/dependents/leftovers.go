package dependents

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/kube/pages"
	"github.com/muster-dev/muster/internal/shell"
)

const (
	// gossipServiceSelector selects api-internal, kops-controller-internal and, with the feature flag APIServerNodes,
	// etcd-NAME-internal (v1.36.2:pkg/model/components/kopscontroller/template_functions.go:47). Their add-on is not pruned.
	gossipServiceSelector = "addon.kops.k8s.io/name=kops-controller.addons.k8s.io,discovery.kops.k8s.io/internal-name"
	// hostsFieldManager writes those Services' endpoints into the ConfigMap of CoreDNS
	// (v1.36.2:cmd/kops-controller/controllers/hosts_controller.go).
	hostsFieldManager = "kops-controller.kops.k8s.io/hosts"
	// hostsInCoreDNS is where the pods of CoreDNS find that key.
	hostsInCoreDNS = "/etc/coredns/hosts"
)

// Leftovers returns what kOps creates in the API only for gossip. It goes by kOps's labels and field manager, never by name
// alone. With an error it returns what it has found nevertheless.
func Leftovers(ctx context.Context, api pages.Getter) ([]audit.Leftover, error) {
	services, errServices := findLeftoverGossipServices(ctx, api)
	hosts, errHosts := findLeftoverCoreDNSHosts(ctx, api)
	return append(services, hosts...), errors.Join(errServices, errHosts)
}

func findLeftoverGossipServices(ctx context.Context, api pages.Getter) (found []audit.Leftover, err error) {
	var list struct {
		Items []struct {
			Metadata struct {
				Name string `json:"name"`
			} `json:"metadata"`
		} `json:"items"`
	}
	if err := api.Get(ctx, "api/v1/namespaces/kube-system/services", url.Values{"labelSelector": {gossipServiceSelector}}, maxPage, &list); err != nil {
		return nil, fmt.Errorf("list the Services in kube-system: %w", err)
	}
	for _, s := range list.Items {
		found = append(found, audit.Leftover{Object: "Service kube-system/" + s.Metadata.Name, KubectlArgs: shell.Command("-n kube-system delete service %s", s.Metadata.Name)})
	}
	return found, nil
}

func findLeftoverCoreDNSHosts(ctx context.Context, api pages.Getter) ([]audit.Leftover, error) {
	type managedFields struct {
		Manager string `json:"manager"`
	}
	var config struct {
		Metadata struct {
			ManagedFields []managedFields `json:"managedFields"`
		} `json:"metadata"`
		Data map[string]string `json:"data"`
	}
	switch err := api.Get(ctx, "api/v1/namespaces/kube-system/configmaps/coredns", nil, maxConfig, &config); {
	case apierrors.IsNotFound(err):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("read ConfigMap kube-system/coredns: %w", err)
	}
	if _, ok := config.Data["hosts"]; !ok || !slices.Contains(config.Metadata.ManagedFields, managedFields{hostsFieldManager}) {
		return nil, nil
	}
	hosts := audit.Leftover{
		Object:      "key hosts of ConfigMap kube-system/coredns",
		KubectlArgs: shell.Command("-n kube-system patch configmap coredns --type=merge -p %s", `{"data":{"hosts":null}}`),
	}
	if strings.Contains(config.Data["Corefile"], hostsInCoreDNS) {
		hosts.Before = "CoreDNS still serves its outdated addresses; in spec.kubeDNS.externalCoreFile replace " + hostsInCoreDNS + " with /rootfs/etc/hosts and apply that"
	}
	return []audit.Leftover{hosts}, nil
}
