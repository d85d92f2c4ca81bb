//go:build linux

package e2e

import (
	"regexp"
	"strconv"
	"strings"
)

// wantConverged checks that a migration or a rollback has left the cluster as a kOps would have made it: that kOps has nothing to update
// and nothing to replace, its add-ons run, nothing grants more than in a new cluster, and a new worker joins and stays.
func (c *cluster) wantConverged(kops string) {
	c.Helper()
	c.wantNoUpdate(kops)
	c.wantAddonsOf(kops)
	c.wantNeedUpdate(kops, 0)
	if config := c.stored("config"); strings.Contains(config, "muster.dev/") {
		c.Errorf("the spec has an annotation of Muster's:\n%s", config)
	}
	newWorker := func() error { return c.replaceWorker(kops) }
	if c.aws != nil {
		c.wantNoExtraGrants(kops)
		newWorker = func() error { return c.addWorker(bootTimeout) }
	}
	if err := newWorker(); err != nil {
		c.Errorf("a new worker: %v", err)
	}
}

// onlyTheWarmPool matches the preview of every cluster with a warm pool, also of a new one: kOps never reads that field of an Auto
// Scaling group back (v1.36.2:upup/pkg/fi/cloudup/awstasks/autoscalinggroup.go:122).
var onlyTheWarmPool = regexp.MustCompile(`\A(?:\S.*\n|\n)*Will modify resources:\n  AutoscalingGroup/\S+\n\s+WarmPool\s+<nil> -> .*\n\s*Must specify --yes`)

// onlyTheOfficeRule matches the preview of [drifted], also before its migration: despite the lifecycle overrides, kOps offers to prune the
// rule that admits the office to the API.
var onlyTheOfficeRule = regexp.MustCompile(`\A(?:\S.*\n|\n)*Items will be deleted only when .*\n  SecurityGroupRule +\S+ port=443 protocol=tcp ip=` +
	regexp.QuoteMeta(officeRange) + ` .*\n\s*Must specify --yes`)

// wantNoUpdate checks the preview of an unlimited kops update cluster. With Terraform, the scenario checks OpenTofu's plan instead.
func (c *cluster) wantNoUpdate(kops string) {
	c.Helper()
	if c.usesTerraform {
		return
	}
	out := c.previewUpdate(kops)
	if !strings.Contains(out, "No changes need to be applied") && !onlyTheWarmPool.MatchString(out) && !onlyTheOfficeRule.MatchString(out) {
		c.Errorf("kops update cluster has something to do:\n%s", out)
	}
}

func (c *cluster) previewUpdate(kops string) string {
	c.Helper()
	return c.output(kops, append([]string{"update", "cluster", "--create-kube-config=false"}, c.updateFlags...)...)
}

var needsUpdate = regexp.MustCompile(`NeedsUpdate\s+(\d+)`)

// wantNeedUpdate checks how many instances kops rolling-update would replace.
func (c *cluster) wantNeedUpdate(kops string, want int) {
	c.Helper()
	out, got := c.output(kops, "rolling-update", "cluster"), 0
	for _, match := range needsUpdate.FindAllStringSubmatch(out, -1) {
		n, err := strconv.Atoi(match[1])
		c.must(err)
		got += n
	}
	if got != want || want == 0 && !strings.Contains(out, "No rolling-update required") {
		c.Errorf("kOps would replace %d instances, want %d:\n%s", got, want, out)
	}
}
