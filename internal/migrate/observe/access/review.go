package access

import (
	"context"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/shell"
)

const (
	// reviewTimeout bounds all requests of a review together.
	reviewTimeout = 30 * time.Second
	// concurrentReviews bounds the requests at a time. A migration has about 130 permissions.
	concurrentReviews = 16
)

// API is a cluster's API server.
type API interface {
	// IsAllowed is [kube.Reader.IsAllowed].
	IsAllowed(ctx context.Context, a kube.Access) (bool, error)
	// User is [kube.Reader.User].
	User(ctx context.Context) (string, error)
}

// Missing is what a user lacks for a job. It is zero if that is nothing.
type Missing struct {
	// Uses are in the order of [Job.Uses]. Each permission is in the first that needs it.
	Uses []DeniedUse
	// Command prints the roles that allow all of it.
	Command shell.Line
}

// A DeniedUse is a use with those of its permissions that a user lacks.
type DeniedUse struct {
	Purpose string
	Need    Need
	Denied  []kube.Access
}

// Review asks the API server about each permission of a job. If it cannot tell for some, Review returns the others with an error.
func Review(ctx context.Context, api API, j Job) (Missing, error) {
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()

	uses := j.Uses()
	denied, err := findDenied(ctx, api, requestsOf(uses))

	var m Missing
	for _, u := range uses {
		isDenied := func(a kube.Access) bool { return denied[a] }
		mayEscalate := len(u.heldFor.Verbs) > 0 && !slices.ContainsFunc(u.heldFor.Requests(), isDenied)
		if mayEscalate {
			continue
		}

		lacking := DeniedUse{Purpose: u.Purpose, Need: u.Need}
		for _, a := range u.requests() {
			if denied[a] {
				lacking.Denied = append(lacking.Denied, a)
				delete(denied, a)
			}
		}
		if len(lacking.Denied) > 0 {
			m.Uses = append(m.Uses, lacking)
		}
	}

	if len(m.Uses) > 0 {
		user, _ := api.User(ctx) // without it, the command prints no bindings, and says so
		m.Command = j.Command(user)
	}
	return m, err
}

func (u Use) requests() (all []kube.Access) {
	for _, r := range u.Rules {
		all = append(all, r.Requests()...)
	}
	return all
}

// requestsOf returns each request that a review has to ask about, once.
func requestsOf(uses []Use) (all []kube.Access) {
	for _, u := range uses {
		for _, a := range append(u.requests(), u.heldFor.Requests()...) {
			if !slices.Contains(all, a) {
				all = append(all, a)
			}
		}
	}
	return all
}

// findDenied returns the requests that the API server denies, and the first error.
func findDenied(ctx context.Context, api API, requests []kube.Access) (map[kube.Access]bool, error) {
	isDenied := make([]bool, len(requests))
	var reviews errgroup.Group
	reviews.SetLimit(concurrentReviews)
	for i, a := range requests {
		reviews.Go(func() error {
			allowed, err := api.IsAllowed(ctx, a)
			isDenied[i] = err == nil && !allowed
			return err
		})
	}
	err := reviews.Wait()

	denied := map[kube.Access]bool{}
	for i, a := range requests {
		denied[a] = isDenied[i]
	}
	return denied, err
}

// Lacks reports whether a permission is missing that is needed at least so much.
func (m Missing) Lacks(need Need) bool { return len(m.Uses) > 0 && m.Uses[0].Need >= need }

// Only returns the permissions that are needed at least so much.
func (m Missing) Only(need Need) Missing {
	m.Uses = slices.DeleteFunc(slices.Clone(m.Uses), func(u DeniedUse) bool { return u.Need < need })
	return m
}

// String has an indented line for each use, and one with the command. Each begins with a line break.
func (m Missing) String() string {
	var b strings.Builder
	for _, u := range m.Uses {
		b.WriteString("\n  " + u.String())
	}
	return b.String() + "\n  To print the roles that allow this, run: " + m.Command.String()
}

// String is such as "to drain nodes: patch on nodes; create on pods/eviction".
func (u DeniedUse) String() string {
	if u.Need != Optional {
		return "to " + u.Purpose + ": " + Describe(u.Denied)
	}

	// There can be dozens of these, and their API groups would hide the others.
	short := slices.Clone(u.Denied)
	for i := range short {
		short[i].Group = ""
	}
	return "optional, to " + u.Purpose + ": " + Describe(short)
}

// Describe names some requests in their order, and joins those that differ only in the verb or in the resource.
func Describe(requests []kube.Access) string {
	type target struct{ resource, namespace string }
	var targets []target
	verbs := map[target][]string{}
	for _, a := range requests {
		t := target{resourceOf(a), a.Namespace}
		if verbs[t] == nil {
			targets = append(targets, t)
		}
		if !slices.Contains(verbs[t], a.Verb) {
			verbs[t] = append(verbs[t], a.Verb)
		}
	}

	var phrases []string
	for len(targets) > 0 {
		first := targets[0]
		var resources []string
		targets = slices.DeleteFunc(targets, func(t target) bool {
			joins := t.namespace == first.namespace && slices.Equal(verbs[t], verbs[first])
			if joins {
				resources = append(resources, t.resource)
			}
			return joins
		})

		phrase := strings.Join(verbs[first], ", ") + " on " + strings.Join(resources, ", ")
		if first.namespace != "" {
			phrase += " in " + first.namespace
		}
		phrases = append(phrases, phrase)
	}
	return strings.Join(phrases, "; ")
}

// resourceOf is such as "pods/log", or "deployments.apps (dns-controller)".
func resourceOf(a kube.Access) string {
	text := a.Path + a.Resource
	if a.Group != "" {
		text += "." + a.Group
	}
	if a.Subresource != "" {
		text += "/" + a.Subresource
	}
	if a.Name != "" {
		text += " (" + a.Name + ")"
	}
	return text
}
