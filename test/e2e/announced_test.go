//go:build linux

package e2e

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/test/e2e/machine"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

// This file holds Muster to the downtime that its plan announces for the only control-plane node.

var (
	announcedMinutes  = regexp.MustCompile(`"cause": "single-control-plane-node",\s+"minutes": (\d+)`)
	schedulingMinutes = regexp.MustCompile(`no pod is scheduled for up to (\d+) min`)
	minutesByHand     = regexp.MustCompile(`about (\d+) min if you replace the node yourself`)
	recoveryMinutes   = regexp.MustCompile(`workers can be NotReady and Services fail until (\d+) min after the API is back`)
)

// readAnnouncement sets c.announced and c.announcedRecovery from the plan of the cluster's run. It returns false if Muster has not run.
func (c *cluster) readAnnouncement() (hasRun bool) {
	report, _ := c.command(muster, "report", "cluster", "--output=json").Output() // that of an unfinished run has an exit code of its own

	if c.replacesByHand {
		c.announced = cmp.Or(findMinutes(minutesByHand, report), c.announced)
		c.announcedRecovery = findMinutes(recoveryMinutes, report)
	} else {
		c.announced = cmp.Or(findMinutes(announcedMinutes, report), c.announced)
	}

	return len(report) > 0
}

// announcedScheduling returns for how long after the termination of the only control-plane node no pod may start, by the plan of the
// cluster's run.
func (c *cluster) announcedScheduling() time.Duration {
	report, _ := c.command(muster, "report", "cluster", "--output=json").Output() // that of an unfinished run has an exit code of its own

	announced := findMinutes(schedulingMinutes, report)
	if announced == 0 {
		c.Fatalf("the plan does not announce a time without scheduling:\n%s", report)
	}

	return announced
}

// findMinutes returns the minutes that a pattern's group matches, or 0.
func findMinutes(pattern *regexp.Regexp, text []byte) time.Duration {
	match := pattern.FindSubmatch(text)
	if match == nil {
		return 0
	}

	minutes, _ := strconv.Atoi(string(match[1])) // it has only digits
	return time.Duration(minutes) * time.Minute
}

// A period is a span of time. The zero value includes nothing.
type period struct{ from, to time.Time }

// includes reports whether another period has ended, and lies within this one.
func (p period) includes(other period) bool {
	return !other.to.IsZero() && !other.from.Before(p.from) && !other.to.After(p.to)
}

// announcedUnreadiness returns the period of an operation in which the plan has announced that workers can be NotReady and Services fail.
func (c *cluster) announcedUnreadiness(operation period) period {
	terminated, found := lists.Find(c.network.Instances(), func(i *vpc.Instance) bool {
		return i.Role == controlPlane && i.Terminated().After(operation.from)
	})
	if !found || c.announcedRecovery == 0 {
		return period{}
	}

	var outages []outage
	var notReady []period
	for _, i := range c.network.Instances() {
		if i.Role != worker {
			continue
		}
		c.timeline.with(i, func(h *nodeHistory) {
			outages = append(outages, summarize(h.samples[apiTarget], operation.from, cmp.Or(i.Terminated(), operation.to)).long...)
			notReady = append(notReady, h.notReady...)
		})
	}

	return unreadinessAround(terminated.Terminated(), outages, notReady, c.announcedRecovery)
}

// unreadinessAround returns the period from the start of the workers' outage that a termination belongs to, until some time after
// the API was back. Services fail only because workers are NotReady, so the period is empty if none was.
func unreadinessAround(termination time.Time, outages []outage, notReady []period, recovery time.Duration) period {
	var down period
	for _, o := range outages {
		ended := o.began.Add(o.length)
		if o.began.After(termination.Add(machine.ShutdownTimeout)) || ended.Before(termination) {
			continue
		}
		if down.from.IsZero() || o.began.Before(down.from) {
			down.from = o.began
		}
		if ended.After(down.to) {
			down.to = ended
		}
	}

	announced := period{down.from, down.to.Add(recovery)}
	if !slices.ContainsFunc(notReady, announced.includes) {
		return period{}
	}

	return announced
}

// disturb runs what takes the API away without Muster, or breaks a successor on purpose. Outages that meet it are not judged.
func (c *cluster) disturb(do func()) {
	from := time.Now()
	defer func() { c.disturbances = append(c.disturbances, period{from, time.Now()}) }()
	do()
}

// wantOnlyAnnouncedOutages checks that since a time no node was without the API for more than [maxAPIOutage], except for as long as
// announced after a termination of the only control-plane node. The same holds for the client that writes, within its timeout.
func (c *cluster) wantOnlyAnnouncedOutages(from time.Time) {
	if c.controlPlaneNodes != 1 || !c.readAnnouncement() {
		return
	}
	var longest time.Duration
	judge := func(who string, o outage, least time.Duration) {
		if slices.ContainsFunc(c.disturbances, func(p period) bool { return o.began.Before(p.to) && o.began.Add(o.length).After(p.from) }) {
			return
		}
		if longest = max(longest, o.length); o.length > max(least, c.allowedOutage(o)) {
			c.Errorf("%s was without the API for %.1f s from %s; the plan has announced %v after the termination of the control-plane node, and nothing else",
				who, o.length.Seconds(), c.clock(o.began), c.announced)
		}
	}
	to := time.Now()
	for _, i := range c.network.Instances() {
		c.timeline.with(i, func(h *nodeHistory) {
			for _, o := range summarize(h.samples[apiTarget], from, cmp.Or(i.Terminated(), to)).long {
				judge(i.ID+" of "+i.Group, o, 0)
			}
		})
	}
	writes := c.ledger.all()
	for n := 1; n < len(writes) && !c.floatingIPs; n++ { // without a load balancer, the client has to change its address
		if last := writes[n-1].at; last.After(from) {
			judge("the client that writes", outage{began: last, length: writes[n].at.Sub(last)}, ledgerTimeout+2*ledgerInterval)
		}
	}
	c.figure("longest-outage", "%.0fs/%.0fs", longest.Seconds(), c.announced.Seconds())
}
