//go:build linux

// Command fake is every program on the end-to-end tests' nodes that is not the real one. The name by which it is called selects the program.
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"os/signal"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/muster-dev/muster/test/e2e/fake/etcdmanager"
)

// probeAddresses has the add-ons that only answer their probes, at the addresses that kOps's manifests name.
var probeAddresses = map[string]string{
	"aws-node-termination-handler": ":8080",
	"cilium-agent":                 "127.0.0.1:9879",
	"cilium-operator":              "127.0.0.1:9234",
	"cluster-autoscaler":           ":8085",
	"csi-node-driver-registrar":    ":9809",
	"karpenter":                    ":8081", // the test itself does its work
	"livenessprobe":                ":9808", // for the CSI drivers
}

// briefCommands are names and arguments by which kOps's manifests call init containers, hooks and probes. They succeed at once.
var briefCommands = []string{
	"cilium-dbg", "sh", "bash", "init-container.sh", "install-plugin.sh", "cni-uninstall.sh", // Cilium
	"calico-ipam", "install", "calico-node", "check-status", // Calico
	"pre-stop-hook", "--mode=kubelet-registration-probe", // the EBS CSI driver
}

func main() {
	if err := run(path.Base(os.Args[0]), os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(name string, args []string) error {
	switch name {
	case "runc":
		return runRunc(os.Args)
	case "etcd-manager":
		return etcdmanager.Run(context.Background(), args)
	case "nc":
		return scanPort(args)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	switch {
	case name == "node-probe":
		return runNodeProbe(ctx, args)
	case strings.HasSuffix(name, "-cloud-controller-manager"):
		return runCloudController(ctx, strings.Split(name, "-")[0])
	case name == "web":
		// It serves on after SIGTERM, until it is removed from its Service on all nodes.
		return serve(ctx, 5*time.Second, ":8080")
	case name == "webhook":
		go func() { log.Fatal(serveAdmission()) }()
		return serve(ctx, 5*time.Second, ":8080")
	case slices.ContainsFunc(append(args, name), func(word string) bool { return slices.Contains(briefCommands, word) }):
		return nil
	case probeAddresses[name] != "":
		return serve(ctx, 0, probeAddresses[name])
	}
	<-ctx.Done()
	return nil
}

// serve answers every HTTP request with 200, until a grace period after ctx has ended.
func serve(ctx context.Context, grace time.Duration, addr string) error {
	failed := make(chan error, 1)
	server := &http.Server{Addr: addr, ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	go func() { failed <- server.ListenAndServe() }() // until the process exits
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		time.Sleep(grace)
		return nil
	}
}
