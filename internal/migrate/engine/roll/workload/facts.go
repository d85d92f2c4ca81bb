package workload

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

// A read is a question to the API that a list of pods does not answer.
type read struct {
	kind readKind
	// about is the owner. For a namespace or an event it has only the namespace.
	about health.Ref
	// pod is the name of the pod whose successor is to be admitted; empty for a CronJob.
	pod string
	// uid is the object whose latest event is wanted.
	uid types.UID
}

type readKind int

const (
	readOwner readKind = iota
	readNamespace
	readAdmission
	readTrial
	readEvent
	readCronJobs
	readNodes
	readVolumes
)

// A fact is the answer to a [read], as of the observation at a time. It has the field of its kind, or an error.
type fact struct {
	at  time.Time
	err error

	owner     nextpod.Owner
	namespace nextpod.Namespace
	event     corev1.Event
	cronJobs  []nextpod.CronJob
	nodes     []corev1.Node
	volumes   podmove.Volumes
	// admission is about the pod next, which is nil if its owner is gone.
	admission nextpod.Admission
	next      *corev1.Pod
	// For a trial, next is as admission leaves it, and running is the pod whose place it takes. That is empty if it cannot be read.
	running *corev1.Pod
}

// How old a fact may be.
const (
	current = 0
	recent  = 10 * time.Second
	settled = 30 * time.Second
	// resting is for a pod that is unlikely to move now. The decision to release or to evict it reads its owners again.
	resting = 4 * time.Minute
	// forgotten is when the watch drops it.
	forgotten = 5 * time.Minute
)

// fact returns the answer to a read, and asks for a new one if it is too old. known is false if there is none yet, or if the read has
// failed. A denial counts as an answer, since waiting does not change it.
func (d *decider) fact(r read, maxAge time.Duration) (_ fact, known bool) {
	f, exists := d.seen.facts[r]
	hasFailed := f.err != nil && !f.isDenied()
	if hasFailed {
		maxAge = current
	}

	if !exists || d.now.Sub(f.at) > maxAge {
		d.out.reads[r] = true
	}

	return f, exists && !hasFailed
}

func (f fact) isDenied() bool { return nextpod.IsDenied(f.err) }

func (d *decider) ownerFact(owner health.Ref, maxAge time.Duration) (fact, bool) {
	f, known := d.fact(read{kind: readOwner, about: owner}, maxAge)
	if f.isDenied() {
		d.noteDenial("how workloads replace their pods, and whether they were scaled down", "get the owners of pods, such as ReplicaSets")
	}

	return f, known
}

// admissionFact returns whether an owner could create the successor of a pod.
func (d *decider) admissionFact(owner health.Ref, pod string, maxAge time.Duration) (fact, bool) {
	return d.fact(read{kind: readAdmission, about: owner, pod: pod}, maxAge)
}

// eventTrouble returns what the latest event of an object says against it.
func (d *decider) eventTrouble(namespace string, uid types.UID) trouble {
	const interval = 20 * time.Second

	f, _ := d.fact(read{kind: readEvent, about: health.Ref{Namespace: namespace}, uid: uid}, interval)
	if f.isDenied() {
		d.noteDenial("why some pods do not start", "list events")
	}

	return troubleOfEvent(f.event)
}

// noteDenial says what Muster cannot check without a permission.
func (d *decider) noteDenial(what, permission string) {
	d.note(fmt.Sprintf("not checked: %s; the kubeconfig's user may not %s", what, permission))
}

// unanswered is the wait of a move that needs a fact which is not known.
func unanswered(f fact) wait {
	if f.err == nil {
		return wait{reason: "Muster is reading its objects"}
	}

	return wait{reason: "Muster cannot read its objects: " + quote("", f.err.Error())}
}
