package cluster

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/probe"
	"github.com/muster-dev/muster/internal/migrate/report"
)

// probeImage stands for an image with muster as its entry point.
const probeImage = "registry.example.com/muster"

// runProbePod implements a kubelet's /containerLogs for pods of probeImage. The container is a process on the pod's worker,
// which runs while its log is followed.
func (s *realScene) runProbePod(w http.ResponseWriter, r *http.Request) {
	pod, err := s.kube.Client.CoreV1().Pods(r.PathValue("namespace")).Get(r.Context(), r.PathValue("pod"), metav1.GetOptions{})
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	s.site.mu.Lock()
	node := s.site.workers[pod.Spec.NodeName]
	s.site.mu.Unlock()
	if node == nil || pod.Spec.Containers[0].Image != probeImage {
		http.Error(w, "no worker runs "+pod.Name, http.StatusNotFound)
		return
	}
	args, err := s.mounted(pod.Spec, node)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(node.alive, cancel)()
	cmd := exec.CommandContext(ctx, binaryPath("muster"), args...)
	cmd.Stdout = flushing{w}
	cmd.Stderr = cmd.Stdout
	_ = cmd.Run() // until it is killed; one that ends sooner has measured nothing, which stops the run
}

// mounted returns a container's arguments with the files that its volumes have on a worker. Kubernetes publishes the cluster's
// authority in each namespace (its documentation, "Managing Service Accounts").
func (s *realScene) mounted(pod corev1.PodSpec, on *worker) (args []string, err error) {
	var paths []string
	for _, m := range pod.Containers[0].VolumeMounts {
		switch v := pod.Volumes[slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })]; {
		case v.HostPath != nil && v.HostPath.Path == "/etc/hosts":
			paths = append(paths, m.MountPath, on.config.HostsFile)
		case v.ConfigMap != nil && v.ConfigMap.Name == "kube-root-ca.crt":
			dir, err := os.MkdirTemp(s.dir, v.Name)
			if err != nil {
				return nil, err
			}
			if err := os.WriteFile(filepath.Join(dir, "ca.crt"), s.site.ca.PEM(), 0o600); err != nil {
				return nil, err
			}
			paths = append(paths, m.MountPath, dir)
		}
	}
	for _, arg := range pod.Containers[0].Args {
		args = append(args, strings.NewReplacer(paths...).Replace(arg))
	}
	return args, nil
}

// flushing sends what is written at once.
type flushing struct{ w http.ResponseWriter }

func (f flushing) Write(p []byte) (int, error) {
	n, err := f.w.Write(p)
	if err != nil {
		return n, err
	}
	return n, http.NewResponseController(f.w).Flush()
}

// wantMeasuredEverywhere checks that a report has probes of the operator and of each group of workers, and that no pod which
// sent them is left.
func (s *realScene) wantMeasuredEverywhere(m report.Migration) {
	s.Helper()
	probeSources := []string{"operator"}
	for _, g := range s.observe().Spec.GroupsOf(cluster.RoleNode) {
		probeSources = append(probeSources, "workers of "+g.Name)
	}
	for _, v := range probeSources {
		if !slices.ContainsFunc(m.Availability, func(a probe.Availability) bool { return a.ProbeSource == v && a.Sent > 0 }) {
			s.Errorf("the report has no probe of %s: %+v", v, m.Availability)
		}
	}
	left, err := s.kube.Client.CoreV1().Pods("").List(s.Context(), metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=muster-probe"})
	if err != nil || len(left.Items) > 0 {
		s.Errorf("pods that probe are left: %v, %v", left, err)
	}
}
