package labcmd

import (
	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/lab/netns"
)

// apiServerOptions are the flags that say what serves the API in a lab, and in which network.
type apiServerOptions struct {
	kind, binary, etcd string
	netns              bool
	kubernetes         lab.Kubernetes // what prepare found; zero for the built-in server
}

func (o *apiServerOptions) addTo(f *pflag.FlagSet) {
	f.BoolVar(&o.netns, "netns", false, "give each node a network namespace and its own /etc/hosts (Linux, root)")
	f.StringVar(&o.kind, "apiserver", "built-in", "API server of the simulation: built-in (a fake), or real (kube-apiserver and etcd; implies --netns)")
	f.StringVar(&o.binary, "kube-apiserver", "", "`path` of kube-apiserver (default: $KUBE_APISERVER, then PATH)")
	f.StringVar(&o.etcd, "etcd", "", "`path` of etcd (default: $ETCD, then PATH)")
}

// prepare finds the binaries to run, and checks that this machine has network namespaces if the lab needs them.
func (o *apiServerOptions) prepare() (err error) {
	switch {
	case o.kind == "real":
		o.kubernetes, err = lab.FindKubernetes(o.binary, o.etcd)
	case o.kind != "built-in":
		return console.Usagef("--apiserver %q; want built-in or real", o.kind)
	case o.binary != "" || o.etcd != "":
		return console.Usagef("--kube-apiserver and --etcd need --apiserver real")
	}

	o.netns = o.netns || o.kubernetes.IsReal()
	if err != nil || !o.netns {
		return err
	}
	if err := netns.Check(); err != nil {
		return console.Usagef("--netns: %w", err)
	}
	return nil
}
