package reportcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/ssh"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/disk/atomicfile"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/report"
	"github.com/muster-dev/muster/internal/migrate/show/sshsig"
	"github.com/muster-dev/muster/internal/shell"
)

// signatureNamespace is the OpenSSH signature namespace of reports, so that a signature made for another purpose is not
// valid for a report.
const signatureNamespace = "muster-report"

// NewReport returns the muster report command, which writes the report of a migration or verifies a signed one.
func NewReport(s console.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "report",
		Short: "Write the report of a migration, or verify a signed one",
	}
	cmd.AddCommand(newReportCluster(s), newReportVerify(s))
	return cmd
}

type reportOptions struct {
	statestore.RunTarget
	run     string
	output  string
	signKey string
}

func newReportCluster(s console.Streams) *cobra.Command {
	var o reportOptions
	cmd := &cobra.Command{
		Use:   "cluster NAME",
		Short: "Report what a migration did, when, and how available the API was",
		Long: `cluster makes a report from the plan and the journal of a migration. It lists
every step, action and check, the results of the API probes, the replaced nodes,
changed IAM permissions, temporary changes, and the possible rollbacks. It only
reads the state store, and also works while the migration is running.

  muster report cluster atlas.k8s.local --state s3://kops-state
  muster report cluster atlas.k8s.local -o atlas.html --sign-key ~/.ssh/id_ed25519
  muster report cluster --dir /tmp/muster-lab

The HTML report is a single file that loads nothing else. --sign-key writes an
OpenSSH signature to FILE.sig. Verify it with "muster report verify", or with
ssh-keygen -Y verify -n ` + signatureNamespace + `.

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Resolve(cmd, args); err != nil {
				return err
			}
			return o.writeReport(cmd.Context(), s)
		},
	}
	o.AddTo(cmd)
	f := cmd.Flags()
	f.StringVar(&o.run, "run", "", "`run` to report (default: the current one, or the last)")
	f.StringVarP(&o.output, "output", "o", "text", "text, json, html, or a `file` that ends in .json or .html")
	f.StringVar(&o.signKey, "sign-key", "", "sign the file with the private key in `file`: Ed25519, ECDSA or RSA, in OpenSSH or PEM format")
	return cmd
}

// parseOutput reads -o: a format, or a file whose extension is that of one.
func (o *reportOptions) parseOutput() (format, file string, err error) {
	if slices.Contains([]string{"text", "json", "html"}, o.output) {
		return o.output, "", nil
	}
	if f := strings.TrimPrefix(filepath.Ext(o.output), "."); f == "json" || f == "html" {
		return f, o.output, nil
	}
	return "", "", console.Usagef("-o %q; want text, json, html, or a file that ends in .json or .html", o.output)
}

func (o *reportOptions) writeReport(ctx context.Context, s console.Streams) error {
	format, path, err := o.parseOutput()
	if err != nil {
		return err
	}
	if err := o.checkOutputFile(ctx, s, format, path); err != nil {
		return err
	}
	var key ssh.Signer
	if o.signKey != "" {
		if path == "" {
			return console.Usagef("--sign-key signs a file; name one with -o, such as -o %s.html", o.Name)
		}
		if key, err = readSignKey(ctx, s, o.signKey, path); err != nil {
			return err
		}
	}
	m, err := o.buildReport(ctx, s)
	if err != nil {
		return err
	}
	data, err := renderReport(m, format)
	if err != nil {
		return err
	}
	if path == "" {
		_, err := s.Out.Write(data)
		return err
	}
	if err := atomicfile.Write(path, data, 0o644); err != nil {
		return console.Usagef("write the report to %s: %w", path, err)
	}
	fmt.Fprintf(s.Err, "muster: wrote %s\n", path)
	if key == nil {
		warnOfStaleSignature(ctx, s, path, data)
		return nil
	}
	sig, err := sshsig.Sign(key, signatureNamespace, data)
	if err != nil {
		return err
	}
	if err := atomicfile.Write(path+".sig", sig, 0o644); err != nil {
		return console.Usagef("write the signature to %s.sig: %w", path, err)
	}
	fmt.Fprintf(s.Err, "muster: wrote %s.sig, signed with key %s\n", path, ssh.FingerprintSHA256(key.PublicKey()))
	return nil
}

// warnOfStaleSignature says so if an unsigned report has replaced one whose signature is still there.
func warnOfStaleSignature(ctx context.Context, s console.Streams, path string, data []byte) {
	if info, err := os.Stat(path + ".sig"); err != nil || !info.Mode().IsRegular() {
		return
	}

	sig, err := s.ReadFile(ctx, path+".sig")
	if err == nil {
		_, err = sshsig.Verify(signatureNamespace, data, sig)
	}
	if err != nil {
		fmt.Fprintf(s.Err, "muster: warning: %s.sig does not match the new report; delete it, or sign again with --sign-key\n", path)
	}
}

// checkOutputFile refuses to overwrite the signing key, or a JSON file that is not a report.
func (o *reportOptions) checkOutputFile(ctx context.Context, s console.Streams, format, path string) error {
	if path == "" {
		return nil
	}
	err := cmp.Or(console.CheckNotInput(path, o.signKey), console.CheckNotInput(path+".sig", o.signKey))
	if err == nil && format == "json" {
		_, err = s.CheckOverwrite(ctx, path, report.MigrationFormat)
	}
	return err
}

// buildReport reads a run and makes its report.
func (o *reportOptions) buildReport(ctx context.Context, s console.Streams) (report.Migration, error) {
	st, err := o.Open(ctx, s)
	if err != nil {
		return report.Migration{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	l, err := lock.Inspect(ctx, st, runstate.LockKey(o.Name))
	if err != nil {
		return report.Migration{}, err
	}
	var r runstate.Record
	if o.run != "" {
		r, err = runstate.Read(ctx, st, o.Name, o.run)
	} else {
		r, err = runstate.Current(ctx, st, o.Name)
	}
	switch {
	case errors.Is(err, runstate.ErrNoRun):
		return report.Migration{}, console.Usagef("%s has no run in %s; start one with: %s", o.Name, o.State, o.StartCommand())
	case o.run != "" && errors.Is(err, store.ErrNotFound):
		return report.Migration{}, console.Usagef("--run %q: %s has no such run in %s; without --run, the report is of the latest run", o.run, o.Name, o.State)
	case err != nil:
		return report.Migration{}, err
	}

	m, err := report.FromRecord(r, l, time.Now())
	if v := m.View; v != nil {
		v.Unsafe = v.CheckResumable(ctx, v.AsOf)
		v.Stop = v.AddLeftovers(ctx, st, v.Stop, v.AsOf)
	}

	return m, err
}

func renderReport(m report.Migration, format string) ([]byte, error) {
	switch format {
	case "html":
		return []byte(m.HTML()), nil
	case "text":
		return []byte(m.Text()), nil
	}
	var b bytes.Buffer
	err := console.WriteJSON(&b, m)
	return b.Bytes(), err
}

// readSignKey reads the key to sign the file at path with.
func readSignKey(ctx context.Context, s console.Streams, file, path string) (ssh.Signer, error) {
	data, err := s.ReadFile(ctx, file)
	if err != nil {
		return nil, console.Usagef("--sign-key: %w", err)
	}
	key, err := sshsig.ReadKey(data)
	switch {
	case errors.Is(err, sshsig.ErrEncrypted):
		return nil, console.Usagef("--sign-key %s: %w; leave --sign-key out and sign with %s", file, err, shell.Command("ssh-keygen -Y sign -f %s -n %s %s", file, signatureNamespace, path))
	case err != nil:
		return nil, console.Usagef("--sign-key %s: %w", file, err)
	}
	return key, nil
}

func newReportVerify(s console.Streams) *cobra.Command {
	var key, signers, signature string
	cmd := &cobra.Command{
		Use:   "verify FILE",
		Short: "Verify that a report is unchanged, and signed with a key that you trust",
		Long: `verify checks FILE against its signature, FILE.sig, and prints the signer. Pass
the trusted public key with --key, in OpenSSH or PEM format. To trust several
keys, pass --allowed-signers with a file as ssh-keygen and git use it.

  muster report verify atlas.html --key id_ed25519.pub

Exit codes: 0 the signature is valid, 1 it is invalid or its key is not trusted,
2 the file, the signature or the keys cannot be read.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return console.CommandLinef(cmd, "%s wants one file", cmd.CommandPath())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if (key == "") == (signers == "") {
				return console.Usagef("pass the trusted keys with either --key FILE or --allowed-signers FILE")
			}
			return verifyReport(cmd.Context(), s, args[0], signature, key, signers)
		},
	}
	f := cmd.Flags()
	f.StringVar(&key, "key", "", "`file` with the trusted public key")
	f.StringVar(&signers, "allowed-signers", "", "`file` with several trusted keys, as in ssh-keygen(1)")
	f.StringVar(&signature, "signature", "", "`file` with the signature (default: FILE.sig)")
	return cmd
}

// verifyReport checks a report file's signature against the key file or allowed-signers file, and prints the signer.
func verifyReport(ctx context.Context, s console.Streams, file, signature, key, signers string) error {
	signature = cmp.Or(signature, file+".sig")
	data, err := s.ReadFile(ctx, file)
	if err != nil {
		return console.Usagef("%w", err)
	}
	sig, err := s.ReadFile(ctx, signature)
	if err != nil {
		return console.Usagef("%w; a report that was not signed cannot be verified", err)
	}
	trusted, err := readTrusted(ctx, s, key, signers)
	if err != nil {
		return err
	}
	by, err := sshsig.Verify(signatureNamespace, data, sig)
	switch {
	case errors.Is(err, sshsig.ErrUnreadable):
		return console.Usagef("%s: %w", signature, err)
	case err != nil:
		return fmt.Errorf("%s: %w", file, err)
	}
	who, ok := trusted(by)
	if !ok {
		return fmt.Errorf("%s: the signature is valid, but its key %s is not trusted for the namespace %s", file, ssh.FingerprintSHA256(by), signatureNamespace)
	}
	fmt.Fprintf(s.Out, "good   %s   signed by %s   %s %s\n", file, who, by.Type(), ssh.FingerprintSHA256(by))
	return nil
}

// readTrusted returns a function that returns the owner of a key, if the key is trusted.
func readTrusted(ctx context.Context, s console.Streams, key, signers string) (func(ssh.PublicKey) (who string, ok bool), error) {
	file := key + signers
	data, err := s.ReadFile(ctx, file)
	if err != nil {
		return nil, console.Usagef("%w", err)
	}
	if key != "" {
		want, err := sshsig.ReadPublicKey(data)
		if err != nil {
			return nil, console.Usagef("--key %s: %w", key, err)
		}
		return func(by ssh.PublicKey) (string, bool) { return key, sshsig.KeysEqual(by, want) }, nil
	}
	all, err := sshsig.ReadSigners(data)
	if err != nil {
		return nil, console.Usagef("--allowed-signers %s: %w", signers, err)
	}
	return func(by ssh.PublicKey) (string, bool) { return all.FindPrincipals(by, signatureNamespace, time.Now()) }, nil
}
