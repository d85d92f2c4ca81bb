//go:build linux

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/kube/typed"
)

const (
	ledgerInterval = 500 * time.Millisecond
	ledgerTimeout  = 3 * time.Second
	ledgerPath     = "/api/v1/namespaces/default/configmaps"
)

// A ledger has the writes that the API acknowledged.
type ledger struct {
	mu     sync.Mutex
	writes []write
}

type write struct {
	name string
	at   time.Time
}

func (l *ledger) add(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes = append(l.writes, write{name, time.Now()})
}

func (l *ledger) all() []write {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.writes)
}

// longestGap returns the longest time without a write in a period.
func (l *ledger) longestGap(from, to time.Time) time.Duration {
	last, next := l.longestGapBetween(from, to)
	return next.Sub(last)
}

// longestGapBetween returns the beginning and the end of that time.
func (l *ledger) longestGapBetween(from, to time.Time) (last, next time.Time) {
	for _, w := range append(l.all(), write{at: to}) {
		if !w.at.After(from) || w.at.After(to) {
			continue
		}
		if w.at.Sub(from) > next.Sub(last) {
			last, next = from, w.at
		}
		from = w.at
	}
	return last, next
}

// writeLedger creates numbered ConfigMaps as an external client, one after the other. After a failure it reconnects.
func (c *cluster) writeLedger(ctx context.Context) error {
	config := rest.CopyConfig(c.api)
	// A client with a dialer of its own shares no connection.
	config.Timeout, config.Dial = ledgerTimeout, (&net.Dialer{Timeout: time.Second}).DialContext
	for n := 0; ctx.Err() == nil; {
		client, err := typed.New(config)
		if err != nil {
			return err
		}
		for ; err == nil; n++ {
			time.Sleep(ledgerInterval)
			name := fmt.Sprint("ledger-", n)
			request := client.CoreV1().RESTClient().Post().AbsPath(ledgerPath).SetHeader("Content-Type", "application/json")
			if _, err = request.Body(fmt.Appendf(nil, `{"metadata": {"name": %q}}`, name)).DoRaw(ctx); err == nil {
				c.ledger.add(name)
			}
		}
	}
	return nil
}

// wantNoLostWrites checks that the API still has every write that it has acknowledged, and adds a figure.
func (c *cluster) wantNoLostWrites(figure string) {
	c.Helper()
	writes := c.ledger.all()
	var stored metav1.PartialObjectMetadataList
	c.await("the ledger", time.Minute, func() error {
		data, err := c.kube.CoreV1().RESTClient().Get().AbsPath(ledgerPath).SetHeader("Accept", "application/json").DoRaw(c.Context())
		if err != nil {
			return err
		}
		return json.Unmarshal(data, &stored)
	})
	exists := map[string]bool{}
	for _, item := range stored.Items {
		exists[item.Name] = true
	}
	// The API server may list from a cache that has outlived etcd's data. It reads a single object from etcd.
	for _, w := range slices.Concat(writes[:min(1, len(writes))], writes[max(0, len(writes)-1):]) {
		c.await(w.name, time.Minute, func() error {
			_, err := c.kube.CoreV1().RESTClient().Get().AbsPath(ledgerPath, w.name).DoRaw(c.Context())
			if apierrors.IsNotFound(err) {
				exists[w.name], err = false, nil
			}
			return err
		})
	}
	lost := slices.DeleteFunc(slices.Clone(writes), func(w write) bool { return exists[w.name] })
	c.figure(figure, "%d/%d", len(lost), len(writes))
	if len(writes) == 0 {
		c.Error("the API has acknowledged no write")
	}
	if len(lost) > 0 {
		c.Errorf("%d acknowledged writes are lost, the first from %s", len(lost), c.clock(lost[0].at))
	}
}
