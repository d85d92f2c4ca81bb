package clustercmd

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/shell"
)

// NewToken returns the command muster token, which creates, lists and revokes workers' one-time enrollment tokens.
func NewToken(s console.Streams) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Create, list and revoke one-time enrollment tokens",
		Long: `A token lets one worker enroll once, to get its certificate. Tokens expire, and
are stored as hashes in tokens.json in --dir. Each control-plane node knows only
its own tokens, so a worker tries every control-plane node until one accepts it.`,
	}
	cmd.PersistentFlags().StringVar(&dir, "dir", "/etc/muster", "a control-plane node's `directory`, as created by muster init")
	cmd.AddCommand(newTokenCreate(s, &dir), newTokenList(s, &dir), newTokenRevoke(s, &dir))
	return cmd
}

type tokenOptions struct {
	node    string
	ttl     time.Duration
	out     string
	balance string
}

func newTokenCreate(s console.Streams, dir *string) *cobra.Command {
	var o tokenOptions
	cmd := &cobra.Command{
		Use:   "create [--node WORKER] [--out DIR]",
		Short: "Create a token and, with --node, the worker's configuration",
		Long: `Create generates a one-time enrollment token. With --node, the token is valid
only for that worker, and is written to a directory together with the worker's
node.yaml. Without --node, the token is printed, and cannot be shown again.`,
		Example: "  muster token create --node worker-1 --out worker-1\n  muster token create --ttl 1h",
		Args:    console.NoArgs,
		RunE:    func(_ *cobra.Command, _ []string) error { return createEnrollmentToken(s, *dir, o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.node, "node", "", "bind the token to this `worker`, and write its configuration")
	f.DurationVar(&o.ttl, "ttl", time.Hour, "how long the token is valid")
	f.StringVar(&o.out, "out", "", "`directory` for the worker's configuration (default: the worker's name)")
	f.StringVar(&o.balance, "balance", "127.0.0.1:6443", "loopback `address` of the worker's local balancer; \"\" for none")
	return cmd
}

// readClusterFile reads the cluster.yaml of a directory that init made.
func readClusterFile(dir string) (clusterFile, error) {
	var c clusterFile
	path := filepath.Join(dir, "cluster.yaml")
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return c, console.Usagef("%s does not exist; run muster init, or set --dir to a control-plane node's directory", path)
	}
	if err != nil {
		return c, err
	}
	if err := yaml.Unmarshal(data, &c); err != nil {
		return c, console.Usagef("%s: %w", path, err)
	}
	return c, nil
}

func tokenStoreIn(dir string) *enrol.TokenStore {
	return &enrol.TokenStore{Path: filepath.Join(dir, "tokens.json")}
}

// enrollmentLedgerIn returns the record of revoked and renewed worker certificates in a control-plane node's dir.
func enrollmentLedgerIn(dir string) *enrol.Ledger {
	return &enrol.Ledger{Path: filepath.Join(dir, enrol.LedgerFile)}
}

func createEnrollmentToken(s console.Streams, dir string, o tokenOptions) error {
	c, err := readClusterFile(dir)
	if err != nil {
		return err
	}
	if o.ttl <= 0 || o.ttl > 30*24*time.Hour {
		return console.Usagef("--ttl %v; want more than 0 and at most 720h", o.ttl)
	}
	if o.node == "" {
		token, err := tokenStoreIn(dir).Create(o.ttl, "", time.Now())
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(s.Out, token.Text())
		return err
	}
	if err := enrol.CheckNodeName(o.node); err != nil {
		return console.Usagef("--node: %w", err)
	}
	var balance config.AddrPort
	if o.balance != "" {
		if balance.AddrPort, err = netip.ParseAddrPort(o.balance); err != nil || !balance.Addr().IsLoopback() {
			return console.Usagef("--balance %q; want a loopback ADDRESS:PORT", o.balance)
		}
	}
	return c.writeWorker(s, dir, o, balance)
}

// writeWorker writes a worker's directory. An existing configuration is never
// overwritten: the worker may be running from it.
func (c clusterFile) writeWorker(s console.Streams, dir string, o tokenOptions, balance config.AddrPort) error {
	out, err := filepath.Abs(cmp.Or(o.out, o.node))
	if err != nil {
		return err
	}
	config := filepath.Join(out, "node.yaml")
	if _, err := os.Stat(config); err == nil {
		return console.Usagef("%s already exists; remove it, or pass another --out", config)
	}
	ca, err := enrol.LoadCA(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key"), c.Cluster)
	if err != nil {
		return err
	}
	token, err := tokenStoreIn(dir).Create(o.ttl, o.node, time.Now())
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(out, "state"), 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(out, "token"), []byte(token.Text()+"\n"), 0o600); err != nil {
		return err
	}
	if err := writeYAML(config, "# Worker "+o.node+"; run muster-agent --config with this file.\n", c.workerConfig(o.node, enrol.PinOf(ca.Certificate).String(), balance)); err != nil {
		return err
	}
	fmt.Fprintf(s.Out, "created token %s for %s, valid for %s; the worker's configuration is in %s\n", token.ID, o.node, humanize.Duration(o.ttl), out)
	fmt.Fprint(s.Out, console.Next(shell.Command("muster-agent --config %s", config)))
	return nil
}

func newTokenList(s console.Streams, dir *string) *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List tokens, without their secrets",
		Args:  console.NoArgs,
		RunE: func(_ *cobra.Command, _ []string) error {
			if _, err := readClusterFile(*dir); err != nil {
				return err
			}
			tokens, err := tokenStoreIn(*dir).List()
			if err != nil {
				return err
			}
			if output == "json" {
				return console.WriteJSON(s.Out, tokens)
			}
			if output != "" {
				return console.Usagef("-o %q; want json", output)
			}
			var rows [][]string
			for _, t := range tokens {
				rows = append(rows, []string{t.ID, cmp.Or(t.Node, "any worker"), describeTokenState(t, time.Now()), t.Expires.Local().Format(time.DateTime + " MST")})
			}
			s.Table([]string{"TOKEN", "WORKER", "STATE", "EXPIRES"}, rows)
			return nil
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "", "output `format`: json")
	return cmd
}

func describeTokenState(t enrol.TokenInfo, now time.Time) string {
	switch {
	case !t.Used.IsZero():
		return fmt.Sprintf("used by %s at %s", t.UsedBy, t.Used.Local().Format(time.DateTime+" MST"))
	case now.After(t.Expires):
		return "expired"
	default:
		return "unused"
	}
}

// revokeOptions are those of muster token revoke.
type revokeOptions struct {
	worker string
	until  string
}

func newTokenRevoke(s console.Streams, dir *string) *cobra.Command {
	var o revokeOptions
	cmd := &cobra.Command{
		Use:   "revoke TOKEN-ID | --worker NAME",
		Short: "Revoke a token, or a worker's certificates",
		Long: `With a token ID, revoke invalidates that token. A worker that has already used
it keeps its certificate.

With --worker, revoke invalidates the worker's tokens and its certificate,
including all renewals. The worker keeps the addresses that it knows, but stops
receiving updates within ten seconds. To readmit it, give it a new token.

Run the command on a control-plane node. The other control-plane nodes,
including any that you add later, learn of the revocation within ten seconds.`,
		Example: "  muster token revoke 7qg4oy\n  muster token revoke --worker worker-1",
		Args: func(_ *cobra.Command, args []string) error {
			if o.worker != "" && len(args) > 0 {
				return console.Usagef("pass a token ID or --worker, not both")
			}
			if o.worker == "" && len(args) != 1 {
				return console.Usagef("pass one token ID; to see the IDs, run muster token list")
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			if _, err := readClusterFile(*dir); err != nil {
				return err
			}
			if o.worker != "" {
				return revokeWorkerCertificatesAndTokens(s, *dir, o)
			}
			if err := tokenStoreIn(*dir).Revoke(args[0]); err != nil {
				if errors.Is(err, enrol.ErrTokenUnknown) {
					return console.Usagef("no token %q; to see the IDs, run muster token list", args[0])
				}
				return err
			}
			_, err := fmt.Fprintf(s.Out, "token %s revoked; a certificate that was issued with it stays valid (to revoke that, use --worker)\n", args[0])
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.worker, "worker", "", "revoke the certificates and tokens of this `worker`")
	f.StringVar(&o.until, "until", "", "with --worker: revoke enrollments up to this `time`, as printed on another control-plane node (default: now)")
	return cmd
}

func revokeWorkerCertificatesAndTokens(s console.Streams, dir string, o revokeOptions) error {
	if err := enrol.CheckNodeName(o.worker); err != nil {
		return console.Usagef("--worker: %w", err)
	}
	until := time.Now().UTC().Truncate(time.Second)
	if o.until != "" {
		given, err := time.Parse(time.RFC3339, o.until)
		if err != nil || given.After(until.Add(time.Minute)) {
			return console.Usagef("--until %q; want a time in the past, such as %s", o.until, until.Format(time.RFC3339))
		}
		until = given.UTC()
	}
	if err := enrollmentLedgerIn(dir).Revoke(enrol.Revocation{Node: o.worker, Until: until, Reason: "revoked by muster token revoke"}); err != nil {
		return err
	}
	tokens := 0
	if _, err := os.Stat(tokenStoreIn(dir).Path); err == nil {
		if tokens, err = tokenStoreIn(dir).RevokeOf(o.worker); err != nil {
			return err
		}
	}
	if tokens == 0 && o.until == "" {
		warnUnknownWorker(s, dir, o.worker)
	}
	// Times are kept in seconds: a token that is made next must not fall into this one.
	time.Sleep(time.Until(until.Add(time.Second)))
	fmt.Fprintf(s.Out, "revoked the certificates of %s from enrollments up to %s, and deleted %s\n", o.worker, until.Format(time.RFC3339), humanize.Count(tokens, "token"))
	_, err := fmt.Fprintln(s.Out, "the daemon that uses this directory sends the revocation to the other control-plane nodes")
	return err
}

// warnUnknownWorker warns of a name that may be mistyped. It cannot be refused: the worker may have enrolled elsewhere, or long ago.
func warnUnknownWorker(s console.Streams, dir, worker string) {
	advice := "check the name"
	tokens, _ := tokenStoreIn(dir).List() // only for the suggestion
	for _, t := range tokens {
		if name := cmp.Or(t.UsedBy, t.Node); name != "" && humanize.Distance(name, worker) == 1 {
			advice = "did you mean " + name + "?"
		}
	}
	console.Warnf(s.Err, "this control-plane node has no token of worker %s (it knows only its own tokens, until a day after they expire); %s", worker, advice)
}
