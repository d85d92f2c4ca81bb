// Package job runs a fleet on Kubernetes as an Indexed Job, with one index for each cluster.
//
// It schedules nothing. Kubernetes starts the lowest incomplete indexes, which are the clusters that are due first, and
// each pod waits until package fleet finds its cluster due. No single index is ever abandoned, since the later ones
// would wait forever: a pod succeeds once the fleet can continue without it, or else the whole Job fails.
package job

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/fleet/wave"
)

// Config describes where the pods run, and as whom.
type Config struct {
	Namespace string // required
	Image     string // with muster as its entry point, and kops; required
	// ServiceAccount is what the cloud gives credentials to. It needs no permission in Kubernetes. Required.
	ServiceAccount string
	// KubeconfigSecret has, under the key config, a context for each cluster. Labs need none.
	KubeconfigSecret string
	// EnvSecret has environment variables, for stores and clouds that do not support service accounts. Default none.
	EnvSecret string
	// Args are more flags of muster fleet reconcile.
	Args []string
}

// Manifest is all that a fleet needs on Kubernetes, credentials aside.
type Manifest struct {
	Waves *corev1.ConfigMap
	Job   *batchv1.Job
}

const (
	wavesDir      = "/etc/muster/fleet"
	wavesKey      = "waves.yaml.gz"
	kubeconfigDir = "/etc/muster/kube"
	user          = int64(65532)
	// terminationGraceSeconds is how long a pod may clean up after an interrupted action.
	terminationGraceSeconds = int64(600)
	// Pods that end with these exit codes of muster would do so again: bad input, and a fleet that is halted.
	exitUsage, exitRefused = 2, 4
)

// New returns the Kubernetes Job that migrates the clusters of a wave file, and the ConfigMap that holds the file.
func New(f wave.File, cfg Config) (Manifest, error) {
	packed, err := compressWaveFile(f)
	if err != nil {
		return Manifest{}, err
	}
	meta := metav1.ObjectMeta{
		Name: "muster-fleet-" + f.Short(), Namespace: cfg.Namespace,
		Labels: map[string]string{"app.kubernetes.io/name": "muster", "app.kubernetes.io/instance": "fleet-" + f.Short()},
	}
	clusters := len(f.Clusters())
	spec := batchv1.JobSpec{
		CompletionMode:       new(batchv1.IndexedCompletion),
		Completions:          new(int32(clusters)),
		Parallelism:          new(int32(min(clusters, f.Budget.Clusters))),
		BackoffLimit:         new(int32(6 + clusters)),
		PodReplacementPolicy: new(batchv1.Failed),
		PodFailurePolicy: &batchv1.PodFailurePolicy{Rules: []batchv1.PodFailurePolicyRule{{
			Action:          batchv1.PodFailurePolicyActionIgnore,
			OnPodConditions: []batchv1.PodFailurePolicyOnPodConditionsPattern{{Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue}},
		}, {
			Action:      batchv1.PodFailurePolicyActionFailJob,
			OnExitCodes: &batchv1.PodFailurePolicyOnExitCodesRequirement{Operator: batchv1.PodFailurePolicyOnExitCodesOpIn, Values: []int32{exitUsage, exitRefused}},
		}}},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: meta.Labels}, Spec: cfg.podSpec(f, meta.Name)},
	}
	return Manifest{
		Waves: &corev1.ConfigMap{
			APIVersion: "v1", Kind: "ConfigMap", ObjectMeta: meta,
			Immutable: new(true), BinaryData: map[string][]byte{wavesKey: packed},
		},
		Job: &batchv1.Job{APIVersion: "batch/v1", Kind: "Job", ObjectMeta: meta, Spec: spec},
	}, nil
}

func compressWaveFile(f wave.File) ([]byte, error) {
	data, err := f.YAML()
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err = w.Write(data)
	if err := errors.Join(err, w.Close()); err != nil {
		return nil, err
	}
	if b.Len() > corev1.MaxSecretSize { // the limit of ConfigMaps, too
		clusters := len(f.Clusters())
		return nil, fmt.Errorf("the wave file of %d clusters has %d KiB when compressed, but the Job's ConfigMap is limited to %d KiB; "+
			"plan fleets of fewer than %d such clusters, or leave out --via kubernetes",
			clusters, b.Len()>>10, corev1.MaxSecretSize>>10, clusters*corev1.MaxSecretSize/b.Len())
	}
	return b.Bytes(), nil
}

func (cfg Config) podSpec(f wave.File, configMap string) corev1.PodSpec {
	pod := corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever, TerminationGracePeriodSeconds: new(terminationGraceSeconds),
		ServiceAccountName: cfg.ServiceAccount, AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false),
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot: new(true), RunAsUser: new(user), RunAsGroup: new(user), FSGroup: new(user),
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
		Containers: []corev1.Container{cfg.container(f)},
	}
	c := &pod.Containers[0]
	mount := func(name, path string, from corev1.VolumeSource) {
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: name, VolumeSource: from})
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: name, MountPath: path})
	}
	mount("waves", wavesDir, corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{Name: configMap}})
	mount("tmp", "/tmp", corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}})
	if slices.ContainsFunc(f.Clusters(), func(m wave.Cluster) bool { return m.Lab == "" }) {
		mount("kubeconfig", kubeconfigDir, corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: cfg.KubeconfigSecret, DefaultMode: new(int32(0o440))}})
		c.Env = append(c.Env, corev1.EnvVar{Name: "KUBECONFIG", Value: kubeconfigDir + "/config"})
	}
	return pod
}

func (cfg Config) container(f wave.File) corev1.Container {
	c := corev1.Container{
		Name: "muster", Image: cfg.Image,
		Args: []string{"fleet", "reconcile", "--plan=" + wavesDir + "/" + wavesKey, "--index=$(JOB_COMPLETION_INDEX)", "--yes", "--verbose"},
		Env:  []corev1.EnvVar{{Name: "HOME", Value: "/tmp"}, {Name: "USER", Value: "fleet-" + f.Short()}},
		Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{
			corev1.ResourceCPU: resource.MustParse("100m"), corev1.ResourceMemory: resource.MustParse("512Mi"),
		}},
		SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}
	for _, arg := range cfg.Args {
		c.Args = append(c.Args, strings.ReplaceAll(arg, "$", "$$")) // the kubelet expands $(NAME)
	}
	if cfg.EnvSecret != "" {
		c.EnvFrom = []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{Name: cfg.EnvSecret}}}
	}
	return c
}

// YAML returns the manifest for kubectl create.
func (m Manifest) YAML() ([]byte, error) {
	var b bytes.Buffer
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(2)
	for _, object := range []any{m.Waves, m.Job} {
		data, err := json.Marshal(object)
		if err != nil {
			return nil, err
		}
		var fields map[string]any
		if err := yaml.Unmarshal(data, &fields); err != nil {
			return nil, err
		}
		delete(fields, "status")
		if err := enc.Encode(fields); err != nil {
			return nil, err
		}
	}
	return b.Bytes(), nil
}
