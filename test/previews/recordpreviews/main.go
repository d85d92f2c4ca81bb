// Command recordpreviews writes the recording of one cluster into test/previews/testdata. It runs in the shell of the cluster's operator,
// with $KOPS_STATE_STORE and $KOPS_CLUSTER_NAME. It is a process of its own because Go reads the proxy and the trusted CAs only once.
//
//	recordpreviews -kops BINARY -old-kops BINARY [-refusal TEXT] FILE
package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	opencloud "github.com/muster-dev/muster/internal/cluster/cloud/open"
	"github.com/muster-dev/muster/internal/cluster/store"
	openstore "github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/test/previews"
)

func main() {
	r := &recorder{Cluster: os.Getenv("KOPS_CLUSTER_NAME"), State: os.Getenv("KOPS_STATE_STORE")}
	migrating := flag.String("kops", "", "the `binary` that migrates")
	old := flag.String("old-kops", "", "the `binary` that has last updated the cluster")
	flag.StringVar(&r.Refusal, "refusal", "", "a part of the `reason` for which Muster has to refuse the cluster")
	flag.Parse()
	if err := r.record(context.Background(), *migrating, *old, flag.Arg(0)); err != nil {
		fmt.Fprintln(os.Stderr, "recordpreviews:", err)
		os.Exit(1)
	}
}

type recorder struct {
	mu sync.Mutex // guards the calls, since previews run at once
	previews.Recording
}

// record writes the file whatever the verdict is, and also if a preview fails, so that the output of kOps can be read.
func (r *recorder) record(ctx context.Context, migratingPath, oldPath, file string) error {
	st, err := openstore.Store(ctx, r.State, openstore.Config{Getenv: os.Getenv})
	if err != nil {
		return err
	}
	if err := errors.Join(r.readStore(ctx, st), r.readCloud(ctx, st)); err != nil {
		return err
	}
	migrating, err := r.openKops(ctx, migratingPath)
	if err != nil {
		return err
	}
	old, err := r.openKops(ctx, oldPath)
	if err != nil {
		return err
	}
	r.Kops, r.OldKops = migrating.Version, old.Version
	_, err = r.Ask(ctx, migrating, old)
	return errors.Join(err, r.write(file))
}

// omittedObject matches the keys of private keys, of secrets, and of the manifests of add-ons, which are large.
var omittedObject = regexp.MustCompile(`^[^/]+/(pki|secrets|addons/[^/]+)/`)

func (r *recorder) readStore(ctx context.Context, st store.Store) error {
	keys, err := st.List(ctx, r.Cluster)
	if err != nil {
		return err
	}
	r.Objects = map[string]previews.Object{}
	for _, key := range keys {
		if omittedObject.MatchString(key) {
			continue
		}
		o, err := st.Get(ctx, key)
		if err != nil {
			return err
		}
		r.Objects[key] = previews.Object{Data: string(o.Data), Modified: o.Modified}
	}
	return nil
}

func (r *recorder) readCloud(ctx context.Context, st store.Store) error {
	stored, err := store.Read(ctx, st, r.Cluster)
	if err != nil {
		return err
	}
	spec, err := stored.Parse()
	if err != nil {
		return err
	}
	provider, err := opencloud.Provider(ctx, spec, opencloud.Config{Getenv: os.Getenv})
	if err != nil {
		return err
	}
	observation, err := provider.Observe(ctx)
	if err != nil {
		return err
	}
	if reader, ok := provider.(cloud.ImageReader); ok {
		ids := lists.Union(nil, lists.Map(observation.Groups, func(g cloud.Group) string { return g.Template.Image }))
		if r.Images, err = reader.Images(ctx, ids); err != nil {
			return err
		}
	}
	observation.Calls = nil
	r.Observation, err = encodeObservation(observation)
	return err
}

var infoLine = regexp.MustCompile(`(?m)^I\d{4} \d\d:\d\d:\d\d\.\d+ .*\n`)

// openKops returns a binary whose runs are added to the recording.
func (r *recorder) openKops(ctx context.Context, path string) (*kopsbin.Kops, error) {
	k, _, err := kopsbin.Open(ctx, path, r.State)
	if err != nil {
		return nil, err
	}
	start := k.Start
	k.Start = func(ctx context.Context, args []string, out io.Writer) error {
		var output strings.Builder
		err := start(ctx, args, io.MultiWriter(out, &output))

		r.mu.Lock()
		defer r.mu.Unlock()
		r.AddCall(k.Version, args, infoLine.ReplaceAllString(output.String(), ""), err)
		return err
	}
	return k, nil
}

// temporaryPath matches the directories of a test and of a preview.
var temporaryPath = regexp.MustCompile(regexp.QuoteMeta(os.TempDir()) + `/(Test|muster-)[\w-]+`)

// write writes the recording without what belongs to this machine: temporary paths, and the port of the emulated AWS.
func (r *recorder) write(file string) error {
	text, err := json.Marshal(r.Recording)
	if err != nil {
		return err
	}
	if bytes.Contains(text, []byte("PRIVATE KEY")) {
		return errors.New("the recording has a private key")
	}
	text = temporaryPath.ReplaceAll(text, []byte("TEMPORARY"))
	if emulator := os.Getenv("AWS_ENDPOINT_URL"); emulator != "" {
		text = bytes.ReplaceAll(text, []byte(emulator), []byte("http://aws.invalid"))
	}
	var compressed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&compressed, gzip.BestCompression) // fails only for an unknown level
	_, err = w.Write(text)
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}
	return os.WriteFile(file, compressed.Bytes(), 0o644)
}
