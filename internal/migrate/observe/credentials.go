package observe

import (
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
)

// ChangedCredentials returns the credentials that an update from this environment would add to the cluster, change
// or remove. A static pod of etcd-manager shows those of the last update.
func (c *Cluster) ChangedCredentials(ctx context.Context, getenv func(string) string) ([]kops.CredentialChange, error) {
	for _, g := range c.Spec.GroupsOf(cluster.RoleControlPlane) {
		key := store.Paths(c.Spec.Name).EtcdManifest("main", g.Name)
		manifest, err := c.store.Get(ctx, key)
		if errors.Is(err, store.ErrNotFound) { // a group need not have a member
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", store.Where(c.store, key), err)
		}
		return changedCredentials(manifest.Data, getenv), nil
	}
	return nil, nil // a partial copy of a state store; the audit reports what a real one lacks
}

// changedCredentials finds none if the manifest is no pod, and so not what kOps wrote.
func changedCredentials(pod []byte, getenv func(string) string) (changes []kops.CredentialChange) {
	var parsed struct {
		Spec struct {
			Containers []struct {
				Env []struct{ Name, Value string }
			}
		}
	}
	if spec.Decode(pod, &parsed) != nil || len(parsed.Spec.Containers) == 0 {
		return nil
	}
	stored := map[string]string{}
	for _, container := range parsed.Spec.Containers {
		for _, variable := range container.Env {
			stored[variable.Name] = variable.Value
		}
	}
	for _, name := range kops.CredentialVariables(getenv) {
		if getenv(name) != stored[name] {
			changes = append(changes, kops.CredentialChange{Variable: name, Old: stored[name], New: getenv(name)})
		}
	}
	return changes
}
