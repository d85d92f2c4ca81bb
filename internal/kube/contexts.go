package kube

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// Contexts are the contexts of a kubeconfig.
type Contexts struct {
	// Current is the name of the current context; empty if there is none.
	Current string
	// Servers has the URL of each context's API server.
	Servers map[string]string
	// Clusters has the name of each context's cluster.
	Clusters map[string]string
}

// ReadContexts reads the contexts of a kubeconfig, which is found as [Config] says. Errors are *ConfigError.
func ReadContexts(kubeconfig string) (Contexts, error) {
	config, err := loadingRules(kubeconfig).Load()
	if err != nil {
		return Contexts{}, &ConfigError{errorOnOneLine(err)}
	}
	all := Contexts{Current: config.CurrentContext, Servers: make(map[string]string), Clusters: make(map[string]string)}
	for name, c := range config.Contexts {
		all.Clusters[name] = c.Cluster
		if cluster := config.Clusters[c.Cluster]; cluster != nil {
			all.Servers[name] = cluster.Server
		}
	}
	return all, nil
}

func loadingRules(kubeconfig string) *clientcmd.ClientConfigLoadingRules {
	silenceLibraries()
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = kubeconfig
	return rules
}

// Alias returns a value of $KUBECONFIG in which the selected context has another name, for a tool that has no
// --context. It may create a temporary file, which contains only names; call remove to delete it.
func (cfg Config) Alias(name string) (kubeconfig string, remove func(), err error) {
	rules := loadingRules(cfg.Kubeconfig)
	files := strings.Join(rules.GetLoadingPrecedence(), string(filepath.ListSeparator))
	if cfg.Context == "" || cfg.Context == name {
		return files, func() {}, nil
	}
	config, err := rules.Load()
	if err != nil {
		return "", nil, &ConfigError{errorOnOneLine(err)}
	}
	selected := config.Contexts[cfg.Context]
	if selected == nil {
		return "", nil, &ConfigError{fmt.Errorf("context %q does not exist", cfg.Context)}
	}
	data, err := clientcmd.Write(clientcmdapi.Config{Contexts: map[string]*clientcmdapi.Context{
		name: {Cluster: selected.Cluster, AuthInfo: selected.AuthInfo},
	}})
	if err != nil {
		return "", nil, err
	}
	file, err := os.CreateTemp("", "muster-context-")
	if err != nil {
		return "", nil, fmt.Errorf("write a temporary kubeconfig for context %q: %w", cfg.Context, err)
	}
	remove = func() { _ = os.Remove(file.Name()) } // one that stays does no harm
	_, err = file.Write(data)
	if err = errors.Join(err, file.Close()); err != nil {
		remove()
		return "", nil, fmt.Errorf("write a temporary kubeconfig for context %q: %w", cfg.Context, err)
	}
	return file.Name() + string(filepath.ListSeparator) + files, remove, nil // the first file that defines a name wins
}
