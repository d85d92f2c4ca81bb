package workloadtest_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

const web = "shop/web"

// relabel sets or removes a pod's pod-template-hash, and sets its owners.
func relabel(t *testing.T, c *workloadtest.Cluster, p corev1.Pod, hash any, owners []metav1.OwnerReference) error {
	meta := map[string]any{"uid": p.UID, "labels": map[string]any{"pod-template-hash": hash}, "ownerReferences": owners}
	patch, _ := json.Marshal(map[string]any{"metadata": meta})

	return c.Client(t).CoreV1().RESTClient().Patch(types.MergePatchType).Namespace(p.Namespace).Resource("pods").Name(p.Name).Body(patch).Do(t.Context()).Error()
}

// release takes the first pod of shop/web from its ReplicaSet, and returns the pod as it was.
func release(t *testing.T, c *workloadtest.Cluster, owners ...metav1.OwnerReference) corev1.Pod {
	t.Helper()

	p := c.Pods(web)[0]
	err := relabel(t, c, p, nil, owners)
	if err != nil {
		t.Fatal(err)
	}

	return p
}

func wantIn(t *testing.T, c *workloadtest.Cluster, path, want string) {
	t.Helper()

	body, err := get(t, c, path)
	if !strings.Contains(body, want) {
		t.Errorf("%s lacks %q: %v\n%s", path, want, err, body)
	}
}

func TestAReleasedPodMayGoWhenItsSuccessorIsReady(t *testing.T) {
	for _, budget := range []workloadtest.Budget{{MinAvailable: 1}, {MaxUnavailable: 0}} {
		synctest.Test(t, func(t *testing.T) {
			c := replaceNode(workloadtest.Workload{Name: "web", Startup: time.Minute, Budget: &budget})

			old := release(t, c)
			time.Sleep(30 * time.Second)
			err := evict(t, c, old)
			if !apierrors.IsTooManyRequests(err) || len(c.Released()) != 1 {
				t.Errorf("the early eviction: %v, want 429; released: %v", err, c.Released())
			}
			wantIn(t, c, "/apis/apps/v1/namespaces/shop/deployments/web", `"readyReplicas":0`)

			time.Sleep(time.Minute)
			mustEvict(t, c, old)

			want := workloadtest.Record{Replicas: 1, Ready: 1, ReadyAtStart: 1, LeastReady: 1, Evictions: 1, MostPods: 2, MostReleased: 1, Proven: true}
			if c.Record(web) != want {
				t.Errorf("%+v, want %+v", c.Record(web), want)
			}
		})
	}
}

func TestAReplicaSetAdoptsAPodAndDeletesItsSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := replaceNode(workloadtest.Workload{Name: "web"})
		old := release(t, c)
		time.Sleep(time.Minute)

		namesake := old
		namesake.UID = "another"
		err := relabel(t, c, namesake, nil, nil)
		if !apierrors.IsInvalid(err) {
			t.Errorf("a patch with another UID: %v", err)
		}

		err = relabel(t, c, old, old.Labels["pod-template-hash"], nil)
		time.Sleep(time.Minute)

		pods := c.Pods(web)
		if err != nil || len(pods) != 1 || pods[0].UID != old.UID || len(c.Released()) > 0 {
			t.Errorf("%v\n%s", err, c.History(web))
		}
	})
}

func TestAReleasedPodIsDeletedWithItsDeploymentOnlyIfThatOwnsIt(t *testing.T) {
	for _, isOwned := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := replaceNode(workloadtest.Workload{Name: "web"})

			var deployment metav1.PartialObjectMetadata
			body, _ := get(t, c, "/apis/apps/v1/namespaces/shop/deployments/web")
			_ = json.Unmarshal([]byte(body), &deployment)

			if isOwned {
				release(t, c, metav1.OwnerReference{APIVersion: "apps/v1", Kind: "Deployment", Name: "web", UID: deployment.UID})
			} else {
				release(t, c)
			}
			time.Sleep(time.Second)
			c.Delete(web)
			time.Sleep(time.Minute)

			if isGone := len(c.Pods(web)) == 0; isGone != isOwned {
				t.Errorf("owned %t:\n%s", isOwned, c.History(web))
			}
		})
	}
}

func TestWhatKeepsASuccessorFromStartingBesideItsPredecessor(t *testing.T) {
	for _, test := range []struct {
		workload   workloadtest.Workload
		path, want string
	}{
		{workloadtest.Workload{FullQuota: true}, "/apis/apps/v1/replicasets", "is forbidden: exceeded quota: pods, requested: pods=1, used: pods=1, limited: pods=1"},
		{workloadtest.Workload{ReadWriteOnce: true}, "/api/v1/events", "Multi-Attach error"},
	} {
		synctest.Test(t, func(t *testing.T) {
			test.workload.Name = "web"
			c := replaceNode(test.workload)

			old := release(t, c)
			time.Sleep(30 * time.Second)
			wantIn(t, c, test.path, test.want)

			mustEvict(t, c, old)
			time.Sleep(time.Minute)
			record := c.Record(web)
			if record.Lost != 1 || record.Ready != 1 {
				t.Errorf("%s: %+v", test.want, record)
			}
		})
	}
}

// trialOn returns a pod like the first of shop/web that cannot run its program, and that tolerates a cordon.
func trialOn(c *workloadtest.Cluster, node string) *corev1.Pod {
	p := &corev1.Pod{Name: "trial", Labels: map[string]string{"trial": "yes"}, Spec: c.Pods(web)[0].Spec}
	p.Spec.NodeName, p.Spec.RestartPolicy = "", corev1.RestartPolicyNever
	p.Spec.Containers[0].Command = []string{"/nothing"}
	p.Spec.Tolerations = []corev1.Toleration{{Key: corev1.TaintNodeUnschedulable, Operator: corev1.TolerationOpExists}}

	byName := []corev1.NodeSelectorRequirement{{Key: "metadata.name", Operator: corev1.NodeSelectorOpIn, Values: []string{node}}}
	required := &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchFields: byName}}}
	p.Spec.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: required}}

	return p
}

func TestAForeignPodHasTheFaultsThatComeBeforeItsProgram(t *testing.T) {
	const pods, events, passed = "/api/v1/pods?labelSelector=trial", "/api/v1/events", "stat /nothing: no such file"

	for _, test := range []struct {
		workload         workloadtest.Workload
		node, path, want string
	}{
		{workloadtest.Workload{UsesConfig: true}, "new", pods, "PodFailed"},
		{workloadtest.Workload{Fault: workloadtest.Crash}, "new", pods, passed},
		{workloadtest.Workload{Fault: workloadtest.NeverReady}, "new", pods, passed},
		{workloadtest.Workload{Fault: workloadtest.ImageNotFound}, "old", pods, passed},
		{workloadtest.Workload{Fault: workloadtest.ImageNotFound}, "new", pods, "ImagePullBackOff"},
		{workloadtest.Workload{Fault: workloadtest.ImageNotFound, PullsAlways: true}, "old", pods, "ImagePullBackOff"},
		{workloadtest.Workload{Fault: workloadtest.CreateContainerError}, "new", pods, "CreateContainerError"},
		{workloadtest.Workload{Fault: workloadtest.SecretDeleted}, "old", pods, "CreateContainerConfigError"},
		{workloadtest.Workload{Fault: workloadtest.ConfigMapDeleted}, "old", events, `configmap \"web\" not found`},
		{workloadtest.Workload{Fault: workloadtest.MountFails}, "new", events, "hostPath type check failed"},
		{workloadtest.Workload{Fault: workloadtest.SandboxFails}, "new", events, "FailedCreatePodSandBox"},
		{workloadtest.Workload{NodeSelector: map[string]string{"disk": "ssd"}}, "new", pods, "1 node(s) didn't satisfy plugin(s) [NodeAffinity]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			test.workload.Name = "web"
			c := replaceNode(test.workload)

			_, err := c.Client(t).CoreV1().Pods("shop").Create(t.Context(), trialOn(c, test.node), metav1.CreateOptions{})
			time.Sleep(time.Minute)

			wantIn(t, c, test.path, test.want)
			if err != nil || !slices.Equal(c.ForeignPods(), []string{"shop/trial"}) || c.Record(web).MostPods != 1 {
				t.Errorf("%s: %v, %v, %+v", test.want, err, c.ForeignPods(), c.Record(web))
			}
		})
	}
}

func TestADryRunIsValidatedAndAdmittedButCreatesNothing(t *testing.T) {
	for _, test := range []struct {
		workload workloadtest.Workload
		change   func(*corev1.Pod)
		want     string
	}{
		{workloadtest.Workload{}, func(*corev1.Pod) {}, "<nil>"},
		{workloadtest.Workload{Kind: workloadtest.StatefulSet}, func(p *corev1.Pod) { p.Name = "web-0" }, "already exists"},
		{workloadtest.Workload{ReadWriteOnce: true}, func(p *corev1.Pod) { p.Spec.Volumes = nil }, `Not found: "data"`},
		{workloadtest.Workload{Fault: workloadtest.CreationDenied}, func(*corev1.Pod) {}, "denied the request"},
		{workloadtest.Workload{FullQuota: true}, func(*corev1.Pod) {}, "exceeded quota"},
	} {
		synctest.Test(t, func(t *testing.T) {
			test.workload.Name = "web"
			c := replaceNode(test.workload)
			p := trialOn(c, "new")
			test.change(p)

			_, err := c.Client(t).CoreV1().Pods("shop").Create(t.Context(), p, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})

			if !strings.Contains(fmt.Sprint(err), test.want) || len(c.ForeignPods()) > 0 {
				t.Errorf("%v, want %s; created %v", err, test.want, c.ForeignPods())
			}
		})
	}
}

func TestWhatAPodNamesCanBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := replaceNode(workloadtest.Workload{Kind: workloadtest.StatefulSet, Name: "web", ReadWriteOnce: true, Fault: workloadtest.SecretDeleted})
		c.Add(workloadtest.Workload{Kind: workloadtest.CronJob, Name: "report", Every: time.Minute, RunFor: time.Second})
		time.Sleep(2 * time.Minute)

		wantIn(t, c, "/api/v1/namespaces/shop/configmaps/web", `"kind":"ConfigMap"`)
		wantIn(t, c, "/api/v1/namespaces/shop/secrets/web", `"reason":"NotFound"`)
		wantIn(t, c, "/api/v1/namespaces/shop/persistentvolumeclaims/data-web-0", "ReadWriteOnce")
		wantIn(t, c, "/api/v1/namespaces/shop/persistentvolumeclaims", "data-web-0")
		wantIn(t, c, "/api/v1/namespaces/shop/services", `"selector":{"app":"web"}`)
		wantIn(t, c, "/apis/batch/v1/cronjobs", "lastSuccessfulTime")
	})
}

func TestAPodIsUnreadyButWorthKeepingWhileItsDependencyIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := replaceNode(workloadtest.Workload{Kind: workloadtest.StatefulSet, Name: "db", Startup: 3 * time.Minute})
		c.Add(workloadtest.Workload{Name: "web", DependsOn: "shop/db"})
		time.Sleep(time.Minute)

		mustEvict(t, c, c.Pods("shop/db")[0])
		for _, want := range []bool{false, true} {
			time.Sleep(2 * time.Minute)
			if c.Pods(web)[0].Status.ContainerStatuses[0].Ready != want || c.Record(web).Ready != 1 {
				t.Errorf("want Ready %t: %+v\n%s", want, c.Record(web), c.History(web))
			}
		}
	})
}

func TestAStandbyTakesOverFromAnEvictedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := replaceNode(workloadtest.Workload{Kind: workloadtest.StatefulSet, Name: "web", Replicas: 2, HasLeader: true, Startup: 20 * time.Second})

		mustEvict(t, c, c.Pods(web)[0])
		time.Sleep(time.Minute)

		wantIn(t, c, "/apis/apps/v1/namespaces/shop/statefulsets/web", `"readyReplicas":1,"replicas":2`)
		record := c.Record(web)
		if record.Ready != record.Replicas || record.LongestDown != time.Second {
			t.Errorf("%+v\n%s", record, c.History(web))
		}
	})
}

func TestAPodThatCrashesLaterWorksAtFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := replaceNode(workloadtest.Workload{Name: "web", Fault: workloadtest.CrashLater, WorksFor: 90 * time.Second})
		mustEvict(t, c, c.Pods(web)[0])

		for _, want := range []int{1, 0, 0} {
			time.Sleep(time.Minute)
			if c.Record(web).Ready != want {
				t.Errorf("want %d ready pods\n%s", want, c.History(web))
			}
		}
	})
}

func TestAnEvictionFailsAJobWithoutRetries(t *testing.T) {
	for limit, wantFailed := range map[int]bool{0: true, 1: false} {
		synctest.Test(t, func(t *testing.T) {
			c := replaceNode(workloadtest.Workload{Kind: workloadtest.Job, Name: "web", RunFor: 2 * time.Hour, BackoffLimit: &limit})

			mustEvict(t, c, c.Pods(web)[0])
			time.Sleep(3 * time.Hour)

			body, _ := get(t, c, "/apis/batch/v1/namespaces/shop/jobs/web")
			record := c.Record(web)
			if record.JobFailed != wantFailed || strings.Contains(body, "BackoffLimitExceeded") != wantFailed || record.Succeeded != limit {
				t.Errorf("backoffLimit %d: %+v\n%s", limit, record, body)
			}
		})
	}
}

func TestACordonedNodeCountsForASpreadConstraint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := replaceNode(workloadtest.Workload{Name: "web", Replicas: 2, SpreadByHost: true})

		for _, p := range c.Pods(web) {
			mustEvict(t, c, p)
		}
		time.Sleep(time.Minute)

		wantIn(t, c, "/api/v1/pods", "1 node(s) didn't match pod topology spread constraints")
	})
}

func TestTheReleasedRoleReadsOwnersButChangesNoPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := replaceNode(workloadtest.Workload{Name: "web", UsesConfig: true})
		c.Forbid(workloadtest.ReleasedRole)

		wantIn(t, c, "/apis/apps/v1/namespaces/shop/deployments/web", "RollingUpdate")

		for _, role := range []func(workloadtest.Request) bool{workloadtest.ReleasedRole, workloadtest.RestrictedRole} {
			c.Forbid(role)
			_, created := c.Client(t).CoreV1().Pods("shop").Create(t.Context(), trialOn(c, "new"), metav1.CreateOptions{})
			_, read := get(t, c, "/api/v1/namespaces/shop/secrets/web")
			patched := relabel(t, c, c.Pods(web)[0], nil, nil)

			if !apierrors.IsForbidden(created) || !apierrors.IsForbidden(read) || !apierrors.IsForbidden(patched) {
				t.Errorf("create: %v; read a Secret: %v; patch: %v", created, read, patched)
			}
		}
	})
}
