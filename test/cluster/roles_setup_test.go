package cluster

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/yaml"

	"github.com/muster-dev/muster/internal/kube"
)

// userWithPrintedRoles returns the kubeconfig of a new user who has only the roles that muster iam operator-roles prints with some flags.
// The roles have one name with --changes and another without, so a second user takes them from the first.
func (s *setup) userWithPrintedRoles(name string, flags ...string) (kubeconfig string) {
	s.Helper()
	kubeconfig = s.newUser(name)
	s.applyRoles(s.do(0, append([]string{"iam", "operator-roles", "--user", "system:serviceaccount:shop:" + name}, flags...)...))
	s.awaitAccess(kubeconfig, kube.Access{Verb: "list", Resource: "nodes"})
	s.awaitAccess(kubeconfig, kube.Access{Verb: "get", Resource: "namespaces", Namespace: "kube-system", Name: "kube-system"})
	return kubeconfig
}

// newUser returns the kubeconfig of a new service account in the namespace shop, which has no role.
func (s *setup) newUser(name string) (kubeconfig string) {
	s.Helper()
	accounts := s.kube.Client.CoreV1().ServiceAccounts("shop")
	if _, err := accounts.Create(s.Context(), &corev1.ServiceAccount{Name: name}, metav1.CreateOptions{}); err != nil {
		s.Fatal(err)
	}
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: new(int64(24 * 60 * 60))}}
	token, err := accounts.CreateToken(s.Context(), name, request, metav1.CreateOptions{})
	if err != nil {
		s.Fatal(err)
	}

	return s.kubeconfigOf(&clientcmdapi.AuthInfo{Token: token.Status.Token})
}

// kubeconfigOf returns the administrator's kubeconfig with another user.
func (s *setup) kubeconfigOf(user *clientcmdapi.AuthInfo) (kubeconfig string) {
	s.Helper()
	config, err := clientcmd.LoadFromFile(s.kube.Admin)
	if err != nil {
		s.Fatal(err)
	}

	config.AuthInfos[s.name] = user
	kubeconfig = filepath.Join(s.TempDir(), "kubeconfig")
	if err := clientcmd.WriteToFile(*config, kubeconfig); err != nil {
		s.Fatal(err)
	}
	return kubeconfig
}

// applyRoles applies roles and bindings as an administrator. The API server refuses a field that it does not know.
func (s *setup) applyRoles(manifests string) {
	s.Helper()
	for document := range strings.SplitSeq(manifests, "---\n") {
		var o metav1.PartialObjectMetadata
		if err := yaml.Unmarshal([]byte(document), &o); err != nil {
			s.Fatal(err)
		}

		request := s.kube.Client.RbacV1().RESTClient().Patch(types.ApplyYAMLPatchType).Param("fieldManager", "test").Param("fieldValidation", "Strict")
		request.NamespaceIfScoped(o.Namespace, o.Namespace != "").Resource(strings.ToLower(o.Kind) + "s").Name(o.Name)
		if err := request.Body([]byte(document)).Do(s.Context()).Error(); err != nil {
			s.Fatalf("apply %s %s: %v", o.Kind, o.Name, err)
		}
	}
}

// awaitAccess waits until the API server has noticed a binding.
func (s *setup) awaitAccess(kubeconfig string, a kube.Access) {
	s.Helper()
	api, err := kube.Open(kube.Config{Kubeconfig: kubeconfig})
	if err != nil {
		s.Fatal(err)
	}
	defer api.Close()

	eventually(s.T, time.Minute, "the user has the role", func(ctx context.Context) error {
		allowed, err := api.IsAllowed(ctx, a)
		if err == nil && !allowed {
			return errors.New("denied")
		}
		return err
	})
}
