//go:build linux

package e2e

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// This file holds Muster to the downtime that its plan announces for the only control-plane node.

var (
	announcedMinutes = regexp.MustCompile(`"cause": "single-control-plane-node",\s+"minutes": (\d+)`)
	minutesByHand    = regexp.MustCompile(`about (\d+) min if you replace it yourself`)
)

// readAnnouncement sets c.announced from the plan of the cluster's run. It returns false if Muster has not run.
func (c *cluster) readAnnouncement() (hasRun bool) {
	report, _ := c.command(muster, "report", "cluster", "--output=json").Output() // that of an unfinished run has an exit code of its own
	pattern := announcedMinutes
	if c.replacesByHand {
		pattern = minutesByHand
	}
	if match := pattern.FindSubmatch(report); match != nil {
		minutes, err := strconv.Atoi(string(match[1]))
		c.must(err)
		c.announced = time.Duration(minutes) * time.Minute
	}
	return len(report) > 0
}

// A period is a time in which the scenario itself takes the API away.
type period struct{ from, to time.Time }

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
