package membership_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// All nodes must be able to read the names of datacentres in decisions.
func TestNamesOfDatacentres(t *testing.T) {
	w, eu, _ := stretch(t)
	for name, want := range map[string]string{
		strings.Repeat("x", 65): "the name of datacentre xxxxxxxxxxxxxxxxxxxx… has 65 bytes; at most 64 are allowed",
		"z\xff":                 `the name of datacentre "z\xff" is not valid UTF-8`,
	} {
		eu[0].replies = nil
		eu[0].request(clientop.Change{Kind: clientop.SetReplicas, Copies: []clientop.Copies{
			{Datacentre: "eu", Replicas: 1}, {Datacentre: "us", Replicas: 1}, {Datacentre: name, Replicas: 1},
		}})
		w.run(2 * time.Second)
		if r := eu[0].replies; len(r) != 1 || r[0].Result.Code != contract.CodeRefused || r[0].Detail != want {
			t.Errorf("%q: %+v; want %q", name, r, want)
		}
	}
	eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 1}, clientop.Copies{Datacentre: "us", Replicas: 1},
		clientop.Copies{Datacentre: strings.Repeat("é", 31) + "x", Replicas: 1})
	if len(w.faults) > 0 {
		t.Error(w.faults)
	}
}

// Tools can read all records of a node in a divided cluster.
func TestStoredDatacentres(t *testing.T) {
	w, eu, us := stretch(t)
	eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 3}, clientop.Copies{Datacentre: "us", Replicas: 3})
	w.run(30 * time.Second)
	for other, n := range map[string]*node{"us": eu[1], "eu": us[1]} {
		var s stored.State
		for key, value := range n.store.saved {
			if name, ok := kvstore.ControlName([]byte(key)); ok {
				if err := s.Take(name, value); err != nil {
					t.Errorf("%s: %v", n.cfg.Self, err)
				}
			}
		}
		if len(s.Datacentres) != 1 || s.Datacentres[0].Decisions.Home != other || s.Datacentres[0].Layouts.Newest() == nil {
			t.Errorf("%s has stored the datacentres %+v; want %q", n.cfg.Self, s.Datacentres, other)
		}
	}
}

// The nodes of each datacentre change its number of copies.
func TestCopiesOfOneDatacentre(t *testing.T) {
	w, eu, us := stretch(t)
	eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 3}, clientop.Copies{Datacentre: "us", Replicas: 3})
	w.run(30 * time.Second)
	eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 1})
	us[0].divide(t, clientop.Copies{Datacentre: "us", Replicas: 2})
	w.run(30 * time.Second)
	for n, want := range map[*node]int{eu[1]: 1, us[1]: 2} {
		if got := n.machine.Status().Layouts.Newest().Replicas(); got != want {
			t.Errorf("%s has a layout with %d copies; want %d", n.cfg.Self, got, want)
		}
	}
}
