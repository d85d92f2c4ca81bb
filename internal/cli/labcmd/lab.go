package labcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/lab/fault"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
	"github.com/muster-dev/muster/internal/shell"
)

// NewLab returns the command muster lab, which runs a simulated cluster on this machine.
func NewLab(s console.Streams) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "lab",
		Short: "Run a simulated cluster on this machine, and migrate it by hand",
	}
	cmd.PersistentFlags().StringVar(&dir, "dir", labctl.DefaultDir(), "the lab's `directory`")
	cmd.AddCommand(newLabUp(s, &dir), newLabStatus(s, &dir), newLabFault(s, &dir), newLabDown(s, &dir))
	return cmd
}

type labUpOptions struct {
	file     string
	dnsMode  string
	protocol string
	api      apiServerOptions
}

func newLabUp(s console.Streams, dir *string) *cobra.Command {
	var o labUpOptions
	cmd := &cobra.Command{
		Use:   "up -f MANIFEST",
		Short: "Start a lab and leave it running",
		Long: `Start a lab, which is a simulated cluster that keeps running on this machine. Each
instance group gets minSize nodes. Unlike a rehearsal, a lab is not scaled down. It has at most 250
workers.`,
		Example: "  muster lab up -f examples/atlas.k8s.local.yaml\n  muster lab status\n  muster lab down",
		Args:    console.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return startLabInBackground(cmd.Context(), s, *dir, o) },
	}
	f := cmd.Flags()
	console.AddFileFlag(cmd, &o.file, "kOps `manifest`")
	f.StringVar(&o.dnsMode, "topology", "", "DNS `mode` to start in: gossip or none (default: the manifest's)")
	f.StringVar(&o.protocol, "overlay", "", protocolUsage+" (default: the spec's gossipConfig, else native)")
	console.CompleteFlag(cmd, "topology", string(cluster.Gossip), string(cluster.None))
	console.CompleteFlag(cmd, "overlay", gossipProtocols...)
	o.api.addTo(f)
	return cmd
}

// upTimeout bounds how long `lab up` waits for the lab, whose own limit is
// shorter.
const upTimeout = 5 * time.Minute

func (o labUpOptions) validate() error {
	switch o.file {
	case "":
		return console.Usagef("no manifest; give one with -f (try examples/atlas.k8s.local.yaml)")
	case console.Stdin:
		return console.Usagef("-f -: a lab cannot read its manifest from standard input; write it to a file")
	}
	if o.dnsMode != "" && o.dnsMode != string(cluster.Gossip) && o.dnsMode != string(cluster.None) {
		return console.Usagef("--topology %q; want gossip or none", o.dnsMode)
	}
	if o.protocol != "" {
		if _, err := lab.ParseMesh(o.protocol); err != nil {
			return console.Usagef("--overlay %w", err)
		}
	}
	return nil
}

func startLabInBackground(ctx context.Context, s console.Streams, dir string, o labUpOptions) error {
	if err := o.validate(); err != nil {
		return err
	}
	m, err := s.ReadManifest(ctx, o.file)
	if err != nil {
		return err
	}
	if err := lab.CheckSpec(m.Spec); err != nil {
		return err
	}
	if o.protocol != "" && initialDNSMode(m.Spec, o.dnsMode) == cluster.None {
		return console.Usagef("--overlay %s: a lab that starts in the DNS mode None does not use gossip; add --topology gossip", o.protocol)
	}
	if err := o.api.prepare(); err != nil {
		return err
	}
	if _, err := (labctl.Client{Dir: dir}).BriefStatus(ctx); err == nil || errors.Is(err, labctl.ErrSlowLab) {
		return console.Usagef("a lab is already running in %s; stop it with: %s", dir, labCommand(dir, "down"))
	}
	if ctx.Err() != nil {
		return ctx.Err() // a lab may be running, and its directory must not be cleared
	}
	binaries, err := lab.FindBinaries()
	if err != nil {
		return err
	}
	file, err := filepath.Abs(o.file)
	if err != nil {
		return err
	}
	base, err := newLabDir(dir)
	if err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(base, labLog))
	if err != nil {
		return err
	}
	defer log.Close()
	// Not bound to ctx: the supervisor is to outlive this command. It ends by
	// `muster lab down`, by SIGTERM, or by itself if the lab does not come up.
	supervisor := exec.Command(binaries.Muster, SuperviseVerb, base, file, o.dnsMode, o.protocol, fmt.Sprint(o.api.netns),
		o.api.kubernetes.APIServer, o.api.kubernetes.Etcd)
	supervisor.Stdout, supervisor.Stderr = log, log
	detach(supervisor)
	if err := supervisor.Start(); err != nil {
		return err
	}
	if err := awaitLab(ctx, base, supervisor); err != nil {
		return fmt.Errorf("%w: %s; see %s", err, lastLine(log.Name()), log.Name())
	}
	if err := printLabStatus(ctx, s, base, ""); err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.Out, "\n%s", console.Next(labCommand(base, "status"), labCommand(base, "fault", "KIND"), labCommand(base, "down")))
	return err
}

// labCommand returns a command on the lab in dir as it has to be typed.
func labCommand(dir string, words ...string) shell.Line {
	command := shell.Command("muster lab %s", words)
	if dir == labctl.DefaultDir() {
		return command
	}
	return command.Flag("--dir", dir)
}

// newLabDir makes the lab's directory, and refuses one that holds anything but
// the remains of an earlier lab.
func newLabDir(dir string) (string, error) {
	base, err := absoluteLabDir(dir)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(base, 0o755); err != nil {
		return "", console.Usagef("--dir: %w", err)
	}
	entries, err := os.ReadDir(base)
	if err != nil {
		return "", console.Usagef("--dir: %w", err)
	}
	remains := []string{filepath.Base(labctl.SocketPath(base)), "lab", labLog, filepath.Base(labctl.StoreDir(base))}
	for _, e := range entries {
		if !slices.Contains(remains, e.Name()) {
			return "", console.Usagef("--dir %s contains %s, which does not belong to a lab; use an empty or new directory", base, e.Name())
		}
	}
	if name := labctl.StoredCluster(base); name != "" {
		return "", console.Refusef("--dir %s contains the journal of a migration of %s in an earlier lab, which a new lab would delete; "+
			"use another --dir, or save its report (%s) and remove the directory: %s",
			dir, name, shell.Target{Lab: dir}.Muster("report cluster").Add("-o FILE.html"), shell.Command("rm -r %s", dir))
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(base, e.Name())); err != nil {
			return "", err
		}
	}
	return base, nil
}

// maxPath is the longest path of a lab's directory, in bytes: the system limits those of
// Unix sockets, which are below it, to about a hundred.
const maxPath = 50

func absoluteLabDir(dir string) (string, error) {
	base, err := filepath.Abs(dir)
	if len(base) > maxPath {
		return "", console.Usagef("--dir %s has %d characters; use at most %d, because the paths of Unix sockets are limited", base, len(base), maxPath)
	}
	return base, err
}

// labLog is the log of the supervisor, in the lab's directory.
const labLog = "lab.log"

// lastLine returns the last line of a log, which usually says why the program ended.
func lastLine(file string) string {
	data, _ := os.ReadFile(file) // without it there is nothing to add
	lines := strings.Split(strings.TrimSpace(string(data)), "\n")
	return lines[len(lines)-1]
}

// awaitLab waits until the simulated cluster in dir answers, or its supervisor process gives up.
func awaitLab(ctx context.Context, dir string, supervisor *exec.Cmd) error {
	ctx, cancel := context.WithTimeout(ctx, upTimeout)
	defer cancel()
	gone := make(chan error, 1)
	go func() { gone <- supervisor.Wait() }() // ends with the supervisor, or with this program
	for {
		if _, err := (labctl.Client{Dir: dir}).BriefStatus(ctx); err == nil {
			return nil
		}
		select {
		case err := <-gone:
			return fmt.Errorf("the lab did not start: %w", err)
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("the lab did not start within %s", humanize.Duration(upTimeout)), supervisor.Process.Kill())
		case <-time.After(100 * time.Millisecond):
		}
	}
}

func newLabFault(s console.Streams, dir *string) *cobra.Command {
	var node string
	cmd := &cobra.Command{
		Use:   "fault KIND",
		Short: "Inject a failure into the lab",
		Long:  "Inject a failure into the running lab. The lab recovers from it by itself.\n" + formatFaultKindsHelp("KIND is one of:"),
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return console.CommandLinef(cmd, "want exactly one fault")
			}
			_, err := fault.Find(args[0])
			return err
		},
		ValidArgs: fault.Names(),
		RunE: func(cmd *cobra.Command, args []string) error {
			what, err := labctl.Client{Dir: *dir}.InjectFault(cmd.Context(), args[0], node)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(s.Out, "Injecting a fault: %s.\n%s", what, console.Next(labCommand(*dir, "status")))
			return err
		},
	}
	cmd.Flags().StringVar(&node, "node", "", "`node` to inject the failure into (default: the first suitable one)")
	return cmd
}

func newLabDown(s console.Streams, dir *string) *cobra.Command {
	return &cobra.Command{
		Use:   "down",
		Short: "Stop the lab and all of its processes",
		Args:  console.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := (labctl.Client{Dir: *dir}).Down(cmd.Context()); err != nil {
				return err
			}
			_, err := fmt.Fprintf(s.Out, "The lab is stopped. Its logs are in %s\n", *dir)
			return err
		},
	}
}
