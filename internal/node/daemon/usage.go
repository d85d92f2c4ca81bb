package daemon

// usage is the help of both daemons. Its arguments are the name, and peerUsage or nothing.
const usage = `%[1]s finds the control plane of a Kubernetes cluster without DNS.

  %[1]s                    run the node daemon
  %[1]s check              validate the configuration
  %[1]s status [-o json]   show the running daemon's servers and problems
  %[1]s cleanup --yes      remove the hosts block (stop the daemon first)
  %[1]s hold --help        keep a floating IP on this control-plane node
  %[1]s version            print the version
%[2]s
The daemon, check, status and cleanup take --config FILE, which defaults to
/etc/muster/node.yaml. With --before-join, check allows certificates to be
missing that the node gets when it joins its cluster.

exit codes: 0 done, 1 failed, 2 usage or bad input, 3 the node has problems,
  4 refused as unsafe, 5 locked by another process
`

// peerUsage lists the commands that only muster-peer has.
const peerUsage = `
On a kOps node that uses gossip:
  %[1]s takeover [--yes]   replace protokube with %[1]s
  %[1]s release [--yes]    restore protokube
  %[1]s protokube --help   list the flags for running as protokube
`
