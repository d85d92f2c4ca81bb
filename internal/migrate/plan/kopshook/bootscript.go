package kopshook

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/node/hosts"
)

// bootTemplate is the boothook. nodeup has no dial timeout (v1.36.2:pkg/kopscontrollerclient/client.go:74), so each of its
// two requests waits over two minutes for a first address that drops packets. The script therefore probes the addresses.
//
//   - The probe decides only the order. Every address is written, since one that misses a short probe may just be slow.
//   - It probes with bash, which kOps's own user-data needs, and which ignores proxy variables. Without bash or timeout no
//     address answers, and the list is written in its own order.
//   - A silent address delays the boot for as long as a probe lasts, so the first probe is short. The longer ones cover a
//     lost SYN and a slow machine.
//   - It only appends, so no line of a file can be lost. After a reboot muster-agent starts without waiting for nodeup, and
//     corrects the existing block.
//   - Every release reads the list back from the lines of entries, so no other line may start with an address.
const bootTemplate = `#!/bin/sh
@mark@
# kOps has no address of the control plane to give to this node, so nodeup finds
# it here. muster-agent keeps the block from then on.
entries() {
  cat <<'END'
@entries@END
}
# Prints the entries that accept a connection within $1 seconds.
probe() {
  entries | while read -r address names; do
    if timeout "$1" bash -c ': <"/dev/tcp/$0/@port@"' "$address" 2>/dev/null; then
      printf '%s\t%s\n' "$address" "$names"
    fi &
  done
}
# Prints all entries, those that answer first: nodeup waits minutes for a silent one.
ordered() {
  for seconds in 0.3 1 3; do
    if up=$(probe $seconds) && [ -n "$up" ]; then
      entries | grep -Fx "$up" || true
      entries | grep -vFx "$up" || true
      return
    fi
  done
}
lines=
add() {
  if grep -v '^[[:space:]]*#' "$1" 2>/dev/null | grep -qF '@controller@'; then return 0; fi
  [ -n "$lines" ] || lines=$(ordered) || lines=
  [ -n "$lines" ] || lines=$(entries)
  {
    if [ -n "$(tail -c 1 "$1" 2>/dev/null)" ]; then echo; fi
    printf '%s\n' '@begin@' "$lines" '@end@'
  } >>"$1"
}
add /etc/hosts
# With manage_etc_hosts, as on Debian's images, cloud-init writes the hosts file anew
# from its template after this script, at every boot.
for template in /etc/cloud/templates/hosts*.tmpl; do
  if [ -f "$template" ]; then add "$template"; fi
done
`

// bootScript returns the boothook. Both names are on each line, so that neither is there without the other.
func (c Config) bootScript() string {
	api, controller := kops.APIInternalPrefix+c.Cluster, kops.ControllerPrefix+c.Cluster
	var entries strings.Builder
	for _, a := range c.Servers {
		fmt.Fprintf(&entries, "%s\t%s %s\n", a, api, controller)
	}
	return strings.NewReplacer(
		"@mark@", bootMark, "@entries@", entries.String(), "@controller@", controller,
		"@port@", strconv.Itoa(kops.ControllerPort), "@begin@", hosts.GuardBegin, "@end@", hosts.GuardEnd,
	).Replace(bootTemplate)
}
