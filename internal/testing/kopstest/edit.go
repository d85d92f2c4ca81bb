package kopstest

import (
	"context"
	"flag"
	"fmt"
	"io"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
)

// editGroup is `kops edit instancegroup NAME --set`, for the only field that the fake's previews compare with the cloud.
func (k Kops) editGroup(ctx context.Context, group string, args []string) (err error) {
	flags := flag.NewFlagSet("kops", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	name, state, set := flags.String("name", "", ""), flags.String("state", "", ""), flags.String("set", "", "")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if !strings.HasPrefix(*set, "spec.maxSize=") {
		return fmt.Errorf("the fake sets only spec.maxSize, not %q", *set)
	}
	change, err := spec.ParseChange(*set)
	if err == nil && *state != "" {
		k.Store, err = open.Store(ctx, *state, open.Config{Getenv: func(string) string { return "" }})
	}
	if err == nil {
		_, err = store.Update(ctx, k.Store, store.Paths(*name).Group(group), func(old []byte) ([]byte, error) { return spec.Edit(old, change) })
	}
	return err
}
