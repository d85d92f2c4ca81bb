package workloads

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
)

// recordStop records why a pod would stop the drain of its node, as far as the pod itself shows that.
func (x *applicationIndex) recordStop(p *corev1.Pod, onWorker bool) {
	owner, workload := health.OwnersOf(p)
	add := func(id string, needs time.Duration, format string, args ...any) {
		x.add(workload, audit.WorkloadProblem{ID: id, Text: fmt.Sprintf(format, args...), OnWorkers: onWorker, Needs: needs})
	}

	if p.DeletionTimestamp != nil && len(p.Finalizers) > 0 && x.now.Sub(p.DeletionTimestamp.Time) > x.DrainTimeout {
		add(audit.MoveIsStuck, 0, "pod %s was deleted %s ago, and still waits for the finalizer %s",
			p.Name, humanize.Duration(x.now.Sub(p.DeletionTimestamp.Time).Truncate(time.Minute)), p.Finalizers[0])
	}
	if !health.IsLive(p) || p.Status.Phase != corev1.PodRunning {
		return
	}

	toStop, toStart := timeToStop(p), timeToStart(p)
	switch {
	case health.RunsOnce(p) && health.AsksToStay(p):
		add(audit.PodIsAwaited, 0, "pod %s asks not to be evicted", p.Name)
	case health.RunsOnce(p) && owner == health.Ref{}:
		add(audit.PodIsAwaited, 0, "it would not run again, since it has no controller")
	case health.RunsOnce(p) && owner.IsCustom():
		add(audit.PodIsAwaited, 0, "pod %s runs once, and may not be run again", p.Name)
	case toStop > x.DrainTimeout:
		add(audit.MoveIsSlow, toStop, "its preStop hook takes %s, and --drain-timeout is %s", humanize.Duration(toStop), humanize.Duration(x.DrainTimeout))
	case toStart > x.DrainTimeout && !health.RunsOnce(p) && owner != health.Ref{}:
		add(audit.MoveIsSlow, toStart, "its first probe comes after %s, and --drain-timeout is %s", humanize.Duration(toStart), humanize.Duration(x.DrainTimeout))
	}
}

// recordStopOfOwner records why the owner of a working pod would not replace it.
func (x *applicationIndex) recordStopOfOwner(o *podOwner, owner nextpod.Owner) {
	switch {
	case !o.evicted || owner.Gone:
	case o.ref.Is("Job") && owner.Job.Retries == 0:
		text := "it would fail if its pod " + o.working.Name + " were evicted"
		x.add(o.workload, audit.WorkloadProblem{ID: audit.PodIsAwaited, Text: text, OnWorkers: o.onWorkers})
	case owner.InOrder && o.isBehindPodThatIsNotReady():
		text := fmt.Sprintf("it would not create pod %s again while pod %s is not ready", o.working.Name, o.notReady)
		x.add(o.workload, audit.WorkloadProblem{ID: audit.MoveIsStuck, Text: text, OnWorkers: o.onWorkers})
	}
}

func (o *podOwner) isBehindPodThatIsNotReady() bool {
	return o.notReady != "" && nextpod.Ordinal(o.notReady) < nextpod.Ordinal(o.working.Name)
}

// timeToStop returns how much of its grace period a pod is certain to use. Most pods end long before it is over, so only the sleep of a
// preStop hook counts.
func timeToStop(p *corev1.Pod) time.Duration {
	grace := int64(corev1.DefaultTerminationGracePeriodSeconds)
	if p.Spec.TerminationGracePeriodSeconds != nil {
		grace = *p.Spec.TerminationGracePeriodSeconds
	}

	seconds := 0.0
	for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		switch {
		case c.Lifecycle == nil || c.Lifecycle.PreStop == nil:
		case c.Lifecycle.PreStop.Sleep != nil:
			seconds = max(seconds, float64(c.Lifecycle.PreStop.Sleep.Seconds))
		case c.Lifecycle.PreStop.Exec != nil:
			seconds = max(seconds, secondsOfSleep(strings.Join(c.Lifecycle.PreStop.Exec.Command, " ")))
		}
	}

	const year = 365 * 24 * 3600 // which keeps any grace period within a Duration
	return time.Duration(min(seconds, float64(grace), year)) * time.Second
}

var (
	sleepCommand = regexp.MustCompile(`(?:^|[\s;&/])sleep\s+(infinity|[\d.]+)([smhd]?)\b`)
	// mayEndEarly matches a script that may skip a sleep, cut it short, or run it in the background.
	mayEndEarly    = regexp.MustCompile(`\b(if|case|while|until|for|timeout|exit)\b|\|\||[^&>]&([^&>]|$)`)
	secondsPerUnit = map[string]float64{"": 1, "s": 1, "m": 60, "h": 3600, "d": 24 * 3600}
)

// secondsOfSleep returns how long a command or a script is certain to sleep.
func secondsOfSleep(script string) (total float64) {
	if mayEndEarly.MatchString(script) {
		return 0
	}

	for _, match := range sleepCommand.FindAllStringSubmatch(script, -1) {
		number, _ := strconv.ParseFloat(match[1], 64) // 0 for what sleep refuses too
		total += number * secondsPerUnit[match[2]]
	}

	return total
}

// timeToStart returns the time before which a new pod cannot be ready.
func timeToStart(p *corev1.Pod) time.Duration {
	seconds := int32(0)
	for _, c := range p.Spec.Containers {
		for _, probe := range []*corev1.Probe{c.StartupProbe, c.ReadinessProbe} {
			if probe != nil {
				seconds = max(seconds, probe.InitialDelaySeconds)
			}
		}
	}

	return time.Duration(seconds) * time.Second
}
