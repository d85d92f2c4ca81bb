package daemon

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/node/address"
	"github.com/muster-dev/muster/internal/node/config"
)

const floatingIPUsage = `%[1]s hold assigns a floating IP to this control-plane node, and keeps it
there. When the node is replaced, the new node takes the address over.

  %[1]s hold --on aws --address 172.20.63.254
  %[1]s hold --on link --address 10.0.0.10 --witness 10.0.0.1 --port 6443

  --on aws|link        how the owner is decided: by the VPC, or on the local
                       network by ARP and neighbor discovery
  --address ADDRESS    the floating IP; of several, the one in this node's
                       subnet is used
  --port PORT          port of this node's server, whose HTTPS /readyz is
                       checked before the node takes the address (default 443)
  --witness ADDRESS    with link: keep the address only while more than half of
                       these machines respond
  --lease TIME         with link: how long an owner that hangs or loses its
                       network keeps the address (default 5s)
  --status HOST:PORT   report over HTTP whether this node owns the address, and
                       why (default: off)

The command runs until it is stopped. It needs CAP_NET_ADMIN, and with --on link
also CAP_NET_RAW.
`

// runFloatingIP runs the hold command, which claims and maintains a floating IP until ctx ends, and returns the exit
// code. It is a process of its own, so that the daemon needs no permission to change the network.
func (p command) runFloatingIP(ctx context.Context, args []string) int {
	c, status, err := parseFloatingIPFlags(args)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprintf(p.stdout, floatingIPUsage, p.name)
		return exitOK
	}
	var owner *address.Owner
	if err == nil {
		c.Log = newLogger(config.Log{}, p.stderr, p.toJournal)
		owner, err = address.New(c)
	}
	if err != nil {
		return p.fail(exitUsage, fmt.Errorf("%w; see %s hold --help", err, p.name))
	}
	if status != "" {
		l, err := net.Listen("tcp", status)
		if err != nil {
			return p.fail(exitUsage, fmt.Errorf("--status: %w", err))
		}
		server := &http.Server{Handler: owner, ReadTimeout: 5 * time.Second, WriteTimeout: 5 * time.Second, MaxHeaderBytes: 8 << 10}
		var serving sync.WaitGroup
		serving.Go(func() { _ = server.Serve(l) }) // the address matters more than its status
		defer serving.Wait()
		defer server.Close()
	}
	if err := owner.Run(ctx); err != nil {
		return p.fail(exitFailed, err)
	}
	return exitOK
}

func parseFloatingIPFlags(args []string) (c address.Config, statusAddr string, err error) {
	// The variables are those of AWS's own tools.
	c = address.Config{Port: 443, MetadataURL: os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), EC2URL: os.Getenv("AWS_ENDPOINT_URL_EC2")}
	flags := flag.NewFlagSet("hold", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringVar((*string)(&c.On), "on", "", "")
	flags.Func("address", "", appendAddrs(&c.Addresses))
	flags.Func("witness", "", appendAddrs(&c.Witnesses))
	flags.DurationVar(&c.Lease, "lease", 0, "")
	flags.StringVar(&statusAddr, "status", "", "")
	flags.Func("port", "", func(text string) error {
		port, err := strconv.ParseUint(text, 10, 16)
		if c.Port = uint16(port); err != nil {
			return errors.New("want 1 to 65535")
		}
		return nil
	})
	if err = flags.Parse(args); err == nil && flags.NArg() > 0 {
		err = fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	return c, statusAddr, err
}

// appendAddrs returns a flag parser that appends comma-separated IP addresses to a list; the flag may be repeated.
func appendAddrs(to *[]netip.Addr) func(string) error {
	return func(list string) error {
		for text := range strings.SplitSeq(list, ",") {
			a, err := netip.ParseAddr(strings.TrimSpace(text))
			if err != nil {
				return errors.New("want an address without port or prefix")
			}
			*to = append(*to, a)
		}
		return nil
	}
}
