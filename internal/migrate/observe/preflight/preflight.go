// Package preflight verifies that the state store, the cloud account and the kubeconfig all belong to the cluster that was
// named, and that their credentials work. It runs before every start and resume, and only reads.
//
// The state store is tied to the cloud by the launch templates, which name it. The API server is tied to the cloud by its
// Nodes, or, while it does not answer, to the state store by its certificate authority. The cloud account is tied to the run
// by the journal.
package preflight

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/shell"
)

// Cluster is what is known about the cluster that was named.
type Cluster struct {
	// Name is its name. Required.
	Name string
	// Authorities are its CA certificates according to the state store; none if they could not be read.
	Authorities []*x509.Certificate
	// Cloud is what the current credentials show of it. Required.
	Cloud *cloud.Observation
	// PreviousIdentity is what the run was last verified against; zero before it has begun.
	PreviousIdentity journal.Identity
	// Export returns what errors suggest for a new context. It is called only for an error, since it may run kops. Required.
	Export func() Export
}

// Export is how the operator gets a new context.
type Export struct {
	// Target has a kOps that can serve the cluster.
	shell.Target
	// MissingKops is the version of that kOps if this machine lacks it.
	MissingKops string
}

// Advice returns a clause that ends with the command.
func (e Export) Advice() string { return e.afterInstalling("run: " + e.ExportKubeconfig().String()) }

// afterInstalling puts how to get the kOps before a clause, if this machine lacks it.
func (e Export) afterInstalling(clause string) string {
	if e.MissingKops == "" {
		return clause
	}
	return fmt.Sprintf("install kOps %s as %s (https://github.com/kubernetes/kops/releases), and %s", e.MissingKops, e.KopsBinary, clause)
}

// MismatchError reports that something belongs to another cluster, or may. Its text says what to do.
type MismatchError struct{ text string }

// Error implements error.
func (e *MismatchError) Error() string { return e.text }

func mismatchf(format string, args ...any) error { return &MismatchError{fmt.Sprintf(format, args...)} }

// Identity returns the API endpoint, account and launch templates by which a resumed run recognizes its cluster.
func (c Cluster) Identity(api API) journal.Identity {
	id := c.PreviousIdentity
	if api.Verified {
		id.API = api.endpoint
	}
	if account := c.account(); account != "" {
		id.Account = account
	}
	if templates := c.launchTemplateIDs(); len(templates) > 0 {
		id.LaunchTemplates = templates
	}
	return id
}

// VerifyCloud verifies that the cloud account is the one in which the run began, and that its instances boot from the state
// store with the given URL. Errors are *MismatchError.
func (c Cluster) VerifyCloud(storeURL string) error {
	was, account, templates := c.PreviousIdentity, c.account(), c.launchTemplateIDs()
	known := func(id string) bool { return slices.Contains(was.LaunchTemplates, id) }
	switch {
	case len(c.Cloud.Groups) == 0:
		return mismatchf("this cloud account has no instance group of %s; %s", c.Name, c.cloudCredentialsAdvice())
	case was.Account != "" && account != "" && account != was.Account:
		return mismatchf("the run of %s began in AWS account %s, and these credentials are for %s; %s", c.Name, was.Account, account, c.cloudCredentialsAdvice())
	case len(was.LaunchTemplates) > 0 && len(templates) > 0 && !slices.ContainsFunc(templates, known):
		return mismatchf("the %s in this AWS account is not the one on which the run began: it has launch template %s and not %s; %s",
			c.Name, templates[0], was.LaunchTemplates[0], c.cloudCredentialsAdvice())
	}
	return c.verifyStore(storeURL)
}

// verifyStore checks that the instances boot from storeURL. It compares only S3 and GCS URLs, because kOps rewrites the
// others in user data.
func (c Cluster) verifyStore(storeURL string) error {
	var others []string
	for _, g := range c.Cloud.Groups {
		if g.Template.Boot == nil {
			continue
		}
		base := strings.TrimSuffix(strings.TrimRight(g.Template.Boot.ConfigBase, "/"), "/"+c.Name)
		scheme, _, _ := strings.Cut(base, "://")
		switch {
		case base == strings.TrimRight(storeURL, "/"):
			return nil
		case scheme != "s3" && scheme != "gs":
		case strings.HasPrefix(storeURL, scheme+"://"), strings.HasPrefix(storeURL, "file://"):
			others = append(others, base)
		}
	}
	if len(others) == 0 {
		return nil
	}
	return mismatchf("the instances of %s in this cloud account boot from the state store %s, not from %s; pass --state %[2]s, or %[4]s",
		c.Name, others[0], storeURL, c.cloudCredentialsAdvice())
}

func (c Cluster) cloudCredentialsAdvice() string {
	if c.Cloud.Cloud == cluster.AWS {
		return "check AWS_PROFILE and AWS_ACCESS_KEY_ID"
	}
	return "check the cloud credentials"
}

// account returns the AWS account from the ARN of a load balancer, which takes no further permission; empty if none has one.
func (c Cluster) account() string {
	for _, lb := range c.Cloud.LoadBalancers {
		// arn:partition:service:region:account:resource
		if fields := strings.Split(lb.ID, ":"); len(fields) > 5 && fields[0] == "arn" {
			return fields[4]
		}
	}
	return ""
}

// launchTemplateIDs returns the IDs of the launch templates on AWS, where an update adds versions and keeps the ID.
func (c Cluster) launchTemplateIDs() (ids []string) {
	for _, g := range c.Cloud.Groups {
		if c.Cloud.Cloud == cluster.AWS && strings.HasPrefix(g.Template.ID, "lt-") {
			ids = append(ids, g.Template.ID)
		}
	}
	return ids
}
