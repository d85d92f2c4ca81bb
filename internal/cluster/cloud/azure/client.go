package azure

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"

	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
)

func (p *Provider) subscriptionURL(path string) string {
	return strings.TrimSuffix(p.manager.Endpoint(), "/") + "/subscriptions/" + url.PathEscape(p.config.Subscription) + path
}

// resourceGroupURL returns the URL of a provider's path in the cluster's resource group.
func (p *Provider) resourceGroupURL(path string) string {
	return p.subscriptionURL("/resourceGroups/" + url.PathEscape(p.config.ResourceGroup) + "/providers/" + path)
}

func (p *Provider) scaleSetURL(name, path string) string {
	return p.resourceGroupURL("Microsoft.Compute/virtualMachineScaleSets/" + url.PathEscape(name) + path)
}

// get reads and decodes the JSON document at the Azure Resource Manager URL at.
func get[T any](ctx context.Context, p *Provider, at string) (document T, err error) {
	at, err = runtime.EncodeQueryParams(at)
	if err != nil {
		return document, err
	}
	req, err := runtime.NewRequest(ctx, http.MethodGet, at)
	if err != nil {
		return document, err
	}
	req.Raw().Header.Set("Accept", "application/json")
	resp, err := p.manager.Pipeline().Do(req)
	if err != nil {
		return document, err
	}
	defer resp.Body.Close()
	if !runtime.HasStatusCode(resp, http.StatusOK) {
		return document, runtime.NewResponseError(resp)
	}
	err = runtime.UnmarshalAsJSON(resp, &document)
	return document, err
}

type page[T any] struct {
	Value    []T
	NextLink string
}

// list reads all pages of the Azure Resource Manager list at the URL at. attempt describes the call in errors.
func list[T any](ctx context.Context, p *Provider, attempt, at string) (all []T, err error) {
	for at != "" {
		next, err := get[page[T]](ctx, p, at)
		if err != nil {
			return nil, rest.Classify(attempt, err)
		}
		all = append(all, next.Value...)
		at = next.NextLink
	}
	return all, nil
}
