package openstack_test

import (
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/openstack"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

// onePool is an Octavia with one pool, whose members' IDs are their names. It answers changes with its statuses first.
type onePool struct {
	weights  map[string]int
	statuses []int
}

func (o *onePool) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch last := path.Base(r.URL.Path); {
	case last == "pools":
		cloudtest.JSON(w, object{last: []object{{"id": "pool"}}})
	case last == "members":
		var all []object
		for name, weight := range o.weights {
			all = append(all, object{"id": name, "name": name, "weight": weight})
		}
		cloudtest.JSON(w, object{last: all})
	case r.Method != http.MethodPut:
		fake(cloudtest.Scenario{}, false).ServeHTTP(w, r)
	case len(o.statuses) > 0:
		fail(w, o.statuses[0], "not now")
		o.statuses = o.statuses[1:]
	default:
		var body struct{ Member struct{ Weight int } }
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			return nil, err
		}
		o.weights[last] = body.Member.Weight
		cloudtest.JSON(w, body)
	}
	response := w.Result()
	response.Request = r
	return response, nil
}

func TestDeregister(t *testing.T) {
	const ofAPI = cloudtest.Name + "-control-plane"
	for name, tt := range map[string]struct {
		group, server string
		statuses      []int
		drained       string
		takes         time.Duration
		err           error
	}{
		"a control-plane node":     {group: "control-plane", server: "control-plane-x", drained: ofAPI, takes: 20 * time.Second},
		"a worker behind Services": {group: "nodes", server: "nodes-x", drained: "nodes-x", takes: 20 * time.Second},
		"another worker":           {group: "nodes", server: "nodes-z"},
		"a busy load balancer":     {group: "nodes", server: "nodes-x", statuses: []int{409, 409}, drained: "nodes-x", takes: 24 * time.Second},
		"a member that is gone":    {group: "nodes", server: "nodes-x", statuses: []int{404}, takes: 20 * time.Second},
		"no permission":            {group: "nodes", server: "nodes-x", statuses: []int{403}, err: cloud.ErrDenied},
	} {
		synctest.Test(t, func(t *testing.T) {
			before := map[string]int{ofAPI: 1, "nodes-x": 1, "nodes-y": 5}
			o, c := &onePool{maps.Clone(before), tt.statuses}, config("http://cloud.invalid")
			c.HTTP.Base = o
			p, err := openstack.New(c)
			if err != nil {
				t.Fatal(err)
			}
			want, began := maps.Clone(before), time.Now()
			if tt.drained != "" {
				want[tt.drained] = 0
			}
			err = p.Deregister(t.Context(), tt.group, cloud.Instance{Name: tt.server})
			if !errors.Is(err, tt.err) || !maps.Equal(o.weights, want) || time.Since(began) != tt.takes {
				t.Errorf("%s: got %v and %v after %v", name, err, o.weights, time.Since(began))
			}
			if err := p.Register(t.Context(), tt.group, cloud.Instance{Name: tt.server}); err != nil || !maps.Equal(o.weights, before) {
				t.Errorf("%s: Register leaves %v: %v", name, o.weights, err)
			}
		})
	}
}
