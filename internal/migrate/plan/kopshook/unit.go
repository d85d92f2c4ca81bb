package kopshook

import (
	"strings"

	"github.com/muster-dev/muster/packaging"
)

// makeBinaryDir creates fetchScript's directory outside the sandbox, so that only that directory needs to be writable.
// systemd 219 ignores the line (scylladb/scylladb#12151), but has no sandbox that keeps the script from creating it.
const makeBinaryDir = "ExecStartPre=-+/bin/sh -c 'cd /var/lib/toolbox 2>/dev/null || cd /opt && mkdir -p muster'\n"

// agentUnit returns the unit that muster install writes: packaging/systemd/muster-agent.service,
// adapted to start the script, so that the agent's sandbox has a single source.
func agentUnit() string {
	var b strings.Builder
	for line := range strings.Lines(packaging.AgentUnit) {
		key, _, _ := strings.Cut(line, "=")
		switch {
		case strings.HasPrefix(line, "#"), key == "Documentation":
			continue
		case key == "ExecStart":
			line = makeBinaryDir + "ExecStart=/bin/sh " + startPath + "\nRestartPreventExitStatus=78\n"
		case key == "CapabilityBoundingSet":
			// On a kOps node the agent resets the kubelet's connections to a server that is down.
			line = strings.TrimSuffix(line, "\n") + " CAP_NET_ADMIN\n"
		case key == "ReadWritePaths":
			// Here /etc/muster has the script and no state.
			line = strings.Replace(line, "-/etc/muster", "-/opt/muster -/var/lib/toolbox/muster", 1)
		}
		b.WriteString(line)
	}
	return strings.TrimLeft(b.String(), "\n")
}
