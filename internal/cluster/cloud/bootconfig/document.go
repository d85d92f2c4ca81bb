package bootconfig

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// document is the fields of kOps's boot YAML that decide discovery.
type document struct {
	CloudProvider string `yaml:"CloudProvider"`
	ClusterName   string `yaml:"ClusterName"`
	ConfigBase    string `yaml:"ConfigBase"`
	ConfigServer  struct {
		Servers        []string `yaml:"servers"`
		Server         string   `yaml:"server"` // up to kOps 1.25
		TLSServerName  string   `yaml:"tlsServerName"`
		CACertificates string   `yaml:"CACertificates"`
	} `yaml:"ConfigServer"`
	APIServerIPs      []string `yaml:"APIServerIPs"`
	InstanceGroupName string   `yaml:"InstanceGroupName"`
	InstanceGroupRole string   `yaml:"InstanceGroupRole"`
	NodeupConfigHash  string   `yaml:"NodeupConfigHash"`
}

// decode reads the boot YAML. Values must be printable, because they are shown on terminals.
func decode(data []byte) (*cloud.BootConfig, error) {
	d, err := unmarshal[document](data)
	if err != nil {
		return nil, fmt.Errorf("%s is not valid kOps YAML: %w", fileName, err)
	}
	if d.ConfigServer.Server != "" {
		d.ConfigServer.Servers = append([]string{d.ConfigServer.Server}, d.ConfigServer.Servers...)
	}
	b := &cloud.BootConfig{
		Cluster:       d.clusterName(),
		Group:         d.InstanceGroupName,
		Cloud:         d.CloudProvider,
		ConfigBase:    d.ConfigBase,
		Servers:       d.ConfigServer.Servers,
		TLSServerName: d.ConfigServer.TLSServerName,
		CA:            d.ConfigServer.CACertificates,
		APIServerIPs:  d.APIServerIPs,
		ConfigHash:    d.NodeupConfigHash,
	}
	switch d.InstanceGroupRole {
	case "Master":
		b.Role = cluster.RoleControlPlane
	case string(cluster.RoleControlPlane), string(cluster.RoleNode), string(cluster.RoleAPIServer), string(cluster.RoleBastion):
		b.Role = cluster.Role(d.InstanceGroupRole)
	case "":
		return nil, fmt.Errorf("%s has no InstanceGroupRole", fileName)
	default:
		return nil, fmt.Errorf("%s has InstanceGroupRole %q, which kOps does not know", fileName, humanize.Short(d.InstanceGroupRole))
	}
	if b.Cluster == "" || b.Group == "" {
		return nil, fmt.Errorf("%s has no ClusterName or no InstanceGroupName", fileName)
	}
	if b.CA != "" {
		b.CAHash = Hash([]byte(b.CA))
	}
	texts := append([]string{b.Cluster, b.Group, b.Cloud, b.ConfigBase, b.TLSServerName, b.ConfigHash}, b.Servers...)
	for _, s := range append(texts, b.APIServerIPs...) {
		if strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) {
			return nil, fmt.Errorf("%s has a value that is not plain text: %q", fileName, humanize.Short(s))
		}
	}
	return b, nil
}

// clusterName returns the node's cluster. kOps writes the name since 1.27; for older releases it is taken from the
// state store's path or from kops-controller's host name.
func (d document) clusterName() string {
	if d.ClusterName != "" {
		return d.ClusterName
	}
	if _, path, ok := strings.Cut(strings.TrimRight(d.ConfigBase, "/"), "://"); ok {
		return path[strings.LastIndexByte(path, '/')+1:]
	}
	for _, server := range d.ConfigServer.Servers {
		if u, err := url.Parse(server); err == nil {
			if name, ok := strings.CutPrefix(u.Hostname(), kops.ControllerPrefix); ok {
				return name
			}
		}
	}
	return ""
}

// unmarshal reads YAML. The library panics on states that it considers impossible; foreign input must not panic.
func unmarshal[T any](data []byte) (value T, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = errors.New("the YAML parser failed")
		}
	}()
	if err := yaml.Unmarshal(data, &value); err != nil {
		// The library quotes values in errors, which may be secrets.
		line, _, _ := strings.Cut(strings.TrimPrefix(err.Error(), "yaml: "), ":")
		if strings.HasPrefix(line, "line ") {
			return value, fmt.Errorf("syntax error at %s", humanize.Short(line))
		}
		return value, errors.New("it cannot be parsed")
	}
	return value, nil
}
