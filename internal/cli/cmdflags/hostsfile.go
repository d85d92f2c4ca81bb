package cmdflags

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/node/hosts"
)

// hostsLines returns the fields of each non-empty line, without comments, and in lower case, since resolvers ignore
// case.
func hostsLines(text []byte) (lines [][]string) {
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		if fields := strings.Fields(strings.ToLower(line)); len(fields) > 0 {
			lines = append(lines, fields)
		}
	}
	return lines
}

// isEntry reports whether a line has an address and a name.
func isEntry(fields []string) bool {
	_, err := netip.ParseAddr(fields[0])
	return err == nil && len(fields) > 1
}

// isHostsFile reports whether a text can be a hosts file: each has at least localhost.
// An empty file, or the message of a command that failed, proves nothing of a node.
func isHostsFile(text []byte) bool { return slices.ContainsFunc(hostsLines(text), isEntry) }

// readHosts parses a node's /etc/hosts for an audit; api is the cluster's api.internal hostname.
func readHosts(text []byte, api string) audit.HostsFile {
	f := audit.HostsFile{Block: make(map[string][]netip.Addr), API: hosts.Lookup(text, api), AtBoot: cloudinit.FromHostsFile(text)}
	for _, e := range hosts.BlockEntries(text) {
		for _, name := range e.Names {
			name = strings.ToLower(name)
			f.Block[name] = append(f.Block[name], e.Addr)
		}
	}
	if len(f.API) > 0 {
		f.Block[api] = f.API // resolvers know of no block, and copying may have damaged its markers
	}
	for _, fields := range hostsLines(text) {
		if !isEntry(fields) && slices.Contains(fields, api) {
			f.Malformed = strings.Join(fields, " ")
		}
	}
	return f
}

// checkOrigin rejects a hosts file that is not from the given instance, since its entries would be attributed to the
// wrong node.
func checkOrigin(text []byte, id string, in *audit.Input) error {
	if in.Cloud == nil {
		return nil
	}
	known := false
	named := map[string]string{} // instances by the names that a machine gives itself
	for _, g := range in.Cloud.Groups {
		for _, i := range g.Instances {
			known = known || i.ID == id
			for _, name := range hostnamesOf(i) {
				named[strings.ToLower(name)] = i.ID
			}
		}
	}
	if !known {
		return console.Usagef("--hosts: no instance %q in the cluster; see the cloud's console for its ID", id)
	}
	ours, foreign := false, ""
	for _, fields := range hostsLines(text) {
		addr, err := netip.ParseAddr(fields[0])
		for _, name := range fields[1:] {
			host, _, _ := strings.Cut(name, ".")
			if other := named[host]; err == nil && addr.IsLoopback() && other != "" && other != id {
				return console.Usagef("--hosts %s: the file has the hostname %s, which belongs to instance %s; copy each node's own /etc/hosts", id, name, other)
			}
			of, ok := strings.CutPrefix(strings.TrimSuffix(name, "."), kops.APIInternalPrefix)
			switch {
			case ok && of == in.Spec.Name:
				ours = true
			case ok:
				foreign = of
			}
		}
	}
	if foreign != "" && !ours {
		return console.Usagef("--hosts %s: the file is from a node of cluster %s, not %s", id, foreign, in.Spec.Name)
	}
	return nil
}

// hostnamesOf returns the names, without a domain, by which a machine knows itself: cloud
// images write them beside a loopback address.
func hostnamesOf(i cloud.Instance) []string {
	node, _, _ := strings.Cut(i.Name, ".")
	names := []string{i.ID, node}
	if i.Addr.Is4() {
		names = append(names, "ip-"+strings.ReplaceAll(i.Addr.String(), ".", "-")) // Amazon's
	}
	return slices.DeleteFunc(names, func(n string) bool { return n == "" || n == "localhost" })
}
