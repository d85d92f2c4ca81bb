package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/disk/plaintext"
)

const editLong = `The object opens in $KUBE_EDITOR or $EDITOR. Muster validates what you save,
shows a diff, and writes it if you confirm or pass --yes. If the object has
changed in the state store meanwhile, nothing is written. Edits that were not
written are saved in a file, whose path is printed.

--set changes single fields without an editor, and leaves the rest unchanged:
  --set spec.topology.dns.type=None       set a value
  --set spec.api.loadBalancer.class-      remove a field
  --set 'spec.subnets[+]={name: c}'       append to a list

`

// NewEdit returns the command muster edit, which edits a cluster's spec or an instance group in the state store.
func NewEdit(s console.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "edit cluster|instancegroup",
		Short: "Edit a cluster's spec or an instance group in its state store",
		Long:  "Edit changes an object in kOps's state store.\n\n" + editLong + console.ExitCodes,
	}
	cmd.AddCommand(newEditCluster(s), newEditGroup(s))
	return cmd
}

type editOptions struct {
	statestore.Flags
	set []string
	yes bool
}

func (o *editOptions) addTo(cmd *cobra.Command) {
	o.Flags.AddTo(cmd)
	cmd.Flags().StringArrayVar(&o.set, "set", nil, "set a field with `PATH=VALUE`, or remove it with PATH-, instead of opening an editor; repeatable")
	cmd.Flags().BoolVar(&o.yes, "yes", false, "write the change without asking")
}

func newEditCluster(s console.Streams) *cobra.Command {
	var o editOptions
	cmd := &cobra.Command{
		Use:     "cluster [NAME]",
		Short:   "Edit a cluster's spec",
		Long:    editLong + console.ExitCodes,
		Example: "  muster edit cluster atlas.k8s.local --set spec.topology.dns.type=None --yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.ParseName(cmd, args); err != nil {
				return err
			}
			return runEdit(cmd.Context(), s, o, func(c *store.Cluster) (store.Object, error) { return c.Spec, nil })
		},
	}
	o.addTo(cmd)
	return cmd
}

func newEditGroup(s console.Streams) *cobra.Command {
	var o editOptions
	cmd := &cobra.Command{
		Use:     "instancegroup GROUP",
		Aliases: []string{"ig", "instancegroups"},
		Short:   "Edit an instance group",
		Long:    editLong + console.ExitCodes,
		Example: "  muster edit ig nodes-us-east-1a --name atlas.k8s.local --set spec.maxSize=6",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return console.CommandLinef(cmd, "%s takes the name of one instance group", cmd.CommandPath())
			}
			if err := o.RequireName(); err != nil {
				return err
			}
			return runEdit(cmd.Context(), s, o, func(c *store.Cluster) (store.Object, error) {
				g, ok := c.Group(args[0])
				if !ok {
					return g, unknownGroupError(c, args[0])
				}
				return g, nil
			})
		},
	}
	o.addTo(cmd)
	return cmd
}

// runEdit edits the stored spec or instance group that pick returns, and writes it after confirmation.
func runEdit(ctx context.Context, s console.Streams, o editOptions, pick func(*store.Cluster) (store.Object, error)) error {
	changes, err := parseSetFlags(o.set)
	if err != nil {
		return err
	}
	reading, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	st, c, err := o.Read(reading, s)
	if err != nil {
		return err
	}
	old, err := pick(c)
	if err != nil {
		return err
	}
	if parsed, err := c.Parse(); err == nil { // a broken spec can be repaired here
		statestore.Warn(s, c, parsed)
	}
	var draft string // the file with the user's edits
	var data []byte
	if len(changes) > 0 {
		data, err = spec.Edit(old.Data, changes...)
		if err != nil {
			return console.Usagef("%s: %w", store.Where(st, old.Key), err)
		}
	} else if data, draft, err = editText(ctx, s, old); err != nil {
		return keepDraft(ctx, s, draft, false, err)
	}
	p := statestore.Proposal{
		Store: st, Was: c, Now: c.With(store.Object{Key: old.Key, Data: data}),
		Writes: []store.Write{{Old: old, Data: data}},
	}
	if _, err := p.Check(); err != nil {
		return keepDraft(ctx, s, draft, false, err)
	}
	settled, err := p.Apply(ctx, s, o.yes)
	return keepDraft(ctx, s, draft, settled, err)
}

// secretField matches a password: the last field of a path, or a key in a mapping.
var secretField = regexp.MustCompile(`(^|[.{, ])secret["']?\s*[=:]`)

func parseSetFlags(set []string) ([]spec.Change, error) {
	var changes []spec.Change
	for _, text := range set {
		c, err := spec.ParseChange(text)
		if err != nil {
			return nil, console.Usagef("--set: %w", err)
		}
		if secretField.MatchString(text) && !c.Removes() {
			return nil, console.Usagef("--set %s: other users can read a secret on the command line; set it in an editor instead", c.Path())
		}
		changes = append(changes, c)
	}
	return changes, nil
}

// keepDraft removes the draft file if the edit is settled, and has not failed. Otherwise it tells the user where the
// file is; after an interrupt it prints that itself, because the error is not printed.
func keepDraft(ctx context.Context, s console.Streams, file string, settled bool, err error) error {
	switch {
	case file == "":
		return err
	case err != nil && ctx.Err() == nil:
		return fmt.Errorf("%w; your edits are saved in %s", err, file)
	case ctx.Err() != nil || !settled:
		fmt.Fprintf(s.Err, "your edits are saved in %s\n", file)
		return err
	}
	return os.Remove(file)
}

// editText opens an object in an editor, and returns the new text and the file that has
// it.
func editText(ctx context.Context, s console.Streams, o store.Object) (data []byte, file string, err error) {
	editor := cmp.Or(os.Getenv("KUBE_EDITOR"), os.Getenv("EDITOR"))
	words := strings.Fields(editor)
	if len(words) == 0 {
		return nil, "", console.Usagef("no editor; set EDITOR, or change fields with --set PATH=VALUE")
	}
	f, err := os.CreateTemp("", "muster-edit-*.yaml")
	if err != nil {
		return nil, "", err
	}
	_, err = f.Write(o.Data)
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, "", errors.Join(err, os.Remove(f.Name()))
	}
	// Not bound to ctx: Ctrl-C goes to the editor as well, which may take it for a key, and one that is
	// killed loses what was typed and leaves the terminal as it was set.
	cmd := exec.Command(words[0], append(words[1:], f.Name())...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = s.In, console.Verbatim(s.Err), console.Verbatim(s.Err)
	if err := cmd.Run(); err != nil {
		return nil, f.Name(), fmt.Errorf("editor %s: %w", words[0], err)
	}
	if err := ctx.Err(); err != nil {
		return nil, f.Name(), err
	}
	edited, err := os.Open(f.Name())
	if err != nil {
		return nil, "", err
	}
	defer edited.Close()
	if data, err = io.ReadAll(io.LimitReader(edited, spec.MaxSize+1)); err != nil {
		return nil, "", err
	}
	if data, err = plaintext.Decode(data); err != nil {
		return nil, f.Name(), console.Usagef("read the edited file: %w", err)
	}
	return data, f.Name(), nil
}
