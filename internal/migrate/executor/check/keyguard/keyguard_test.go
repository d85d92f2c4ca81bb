package keyguard_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/executor/check/keyguard"
)

const (
	name = "a.k8s.local"
	spec = "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: a.k8s.local}\nspec:\n  cloudProvider: aws\n"
	ca   = "/private/kubernetes-ca/keyset.yaml"
)

// failingStore fails to read keysets.
type failingStore struct {
	store.Store
	err error
}

func (s failingStore) Get(ctx context.Context, key string) (store.Object, error) {
	if strings.HasSuffix(key, "keyset.yaml") {
		return store.Object{}, s.err
	}
	return s.Store.Get(ctx, key)
}

func put(t *testing.T, st store.Store, key, text string) {
	t.Helper()
	if _, err := st.Put(t.Context(), key, []byte(text), store.Any); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, st store.Store) keyguard.Fingerprints {
	t.Helper()
	f, err := keyguard.Guard{Store: st, Cluster: name}.ReadAll(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestKeysAreReadWhereTheSpecKeepsThem(t *testing.T) {
	st := &mem.Store{Name: "state"}
	put(t, st, name+"/config", spec+"  keyStore: "+store.Where(st, "keys/")+"\n  secretStore: vault://secrets\n")
	put(t, st, "keys"+ca, "old")
	before := read(t, st)

	put(t, st, "keys"+ca, "new")
	got := keyguard.Compare(before, read(t, st))
	if len(got) != 1 || got[0].What != store.Where(st, "keys"+ca)+" was overwritten" {
		t.Errorf("got the differences %q", got)
	}
	if len(before.NotChecked) != 1 || !strings.Contains(before.NotChecked[0], "vault://secrets") {
		t.Errorf("not checked: %q", before.NotChecked)
	}
}

func TestAKeyThatMayNotBeReadIsComparedByItsName(t *testing.T) {
	st := &mem.Store{Name: "state"}
	put(t, st, name+"/config", spec)
	put(t, st, name+"/pki"+ca, "key")
	allowed, denied := read(t, st), read(t, failingStore{st, store.ErrDenied})
	if got := keyguard.Compare(allowed, denied); len(got) > 0 || len(denied.NotChecked) != 1 {
		t.Errorf("got the differences %q, and not checked: %q", got, denied.NotChecked)
	}

	if err := st.Delete(t.Context(), name+"/pki"+ca, store.Any); err != nil {
		t.Fatal(err)
	}
	if got := keyguard.Compare(denied, read(t, st)); len(got) != 1 || !strings.HasSuffix(got[0].What, "was deleted") {
		t.Errorf("got the differences %q", got)
	}
}

func TestAFailedReadIsNeitherAMissingKeyNorAPass(t *testing.T) {
	st := &mem.Store{Name: "state"}
	put(t, st, name+"/config", spec)
	put(t, st, name+"/pki"+ca, "key")

	_, err := keyguard.Guard{Store: failingStore{st, store.ErrTransient}, Cluster: name}.ReadKeysets(t.Context())
	if !errors.Is(err, store.ErrTransient) {
		t.Errorf("got %v", err)
	}
}
