package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

// exportKubeconfig has the operator go through the network load balancer from now on, if there is one, by what the real kOps
// exports. Only its name is replaced, by an address that answers, as its DNS would have it. No API server's certificate has
// either.
func (s *realScene) exportKubeconfig() {
	s.Helper()
	lb, ok := s.observe().Cloud.APIBalancer()
	if !ok {
		return
	}
	path := filepath.Join(s.TempDir(), "kubeconfig")
	s.kops("export", "kubeconfig", "--admin", "--kubeconfig", path)
	config, err := clientcmd.LoadFromFile(path)
	if err != nil {
		s.Fatal(err)
	}
	if got := config.Clusters[s.name].Server; got != "https://"+lb.DNSName {
		s.Fatalf("kOps sends external clients to %s; want %s", got, lb.DNSName)
	}
	eventually(s.T, time.Minute, "external clients reach the API with the kubeconfig that kOps exports", func(ctx context.Context) error {
		errs := []error{fmt.Errorf("none of %v answers", lb.Addresses)}
		for _, addr := range lb.Addresses {
			config.Clusters[s.name].Server = "https://" + addr.String()
			err := errors.Join(clientcmd.WriteToFile(*config, path), listsNodes(ctx, path))
			if err == nil {
				return nil
			}
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
	s.Setenv("KUBECONFIG", path)
}

func listsNodes(ctx context.Context, kubeconfig string) error {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	return kubernetes.NewForConfigOrDie(config).CoreV1().RESTClient().Get().Resource("nodes").MaxRetries(0).Do(ctx).Error()
}
