package sim

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// cart is a map that clients change in two datacentres.
type cart struct {
	*places
	key *keyHistory
}

func newCart(t *testing.T) *cart {
	t.Helper()
	s := newPlaces(t)
	s.plan.BlockingShare, s.plan.SeenShare = 0, 0
	k := s.load.addKey("cart")
	k.mixed = &mixedKey{ofVisitor: true}
	return &cart{s, k}
}

// do sends a request, and waits until the other datacentre can have it.
func (s *cart) do(c *client, request func(*drawing) *operation) {
	o := request(&drawing{w: s.world, c: c, k: s.key, rng: c.commands})
	o.options.Quorum, o.strict, o.done = clientop.QuorumStrict, true, func(*clientop.Result) {}
	o.via = s.nodes[c.index]
	s.healing = true // so that no answer is lost
	s.load.startOperation(o)
	s.runUntil(s.now + time.Second)
	s.healing = false
}

func (s *cart) put(c *client, product string) {
	s.do(c, func(d *drawing) *operation { return d.putFields(product) })
}

func (s *cart) expire(c *client, after time.Duration) {
	s.do(c, func(d *drawing) *operation { return d.setExpiry(s.now+after, false) })
}

// extendInCut fills the cart, extends its TTL in eu during a cut, and waits until it looks expired in us.
func (s *cart) extendInCut() {
	s.put(s.eu, "tea")
	s.expire(s.eu, 6*time.Second)
	s.inject(Fault{Kind: Cut, For: 30 * time.Second})
	s.expire(s.eu, time.Hour)
	s.runUntil(s.now + 20*time.Second)
}

// TestTTLsInACut plays changes of a cart with a TTL in a network partition. None of them may need an excuse.
func TestTTLsInACut(t *testing.T) {
	long.Only(t)
	for name, play := range map[string]func(*cart){
		"an extension alone": (*cart).extendInCut,
		"a write after the earlier expiry": func(s *cart) {
			s.extendInCut()
			s.put(s.us, "jam")
			s.expire(s.us, time.Hour)
		},
		"a logout after the earlier expiry": func(s *cart) {
			s.extendInCut()
			s.do(s.us, (*drawing).del)
		},
		"an increment of a cart that was begun twice": func(s *cart) {
			add := func(d *drawing) *operation { return d.add(types.Map, "tea") }
			s.inject(Fault{Kind: Cut, For: 3 * time.Second})
			s.do(s.eu, add)
			s.expire(s.eu, time.Minute)
			s.put(s.us, "jam")
			s.runUntil(s.now + 40*time.Second)
			s.do(s.eu, add)
		},
		"two TTLs for a cart that was begun twice": func(s *cart) {
			s.inject(Fault{Kind: Cut, For: 5 * time.Second})
			s.put(s.eu, "tea")
			s.expire(s.eu, time.Minute)
			s.put(s.us, "jam")
			s.expire(s.us, time.Hour)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newCart(t)
			play(s)
			s.runUntil(s.now + 90*time.Second)
			s.checkEnd()
			for _, v := range s.report.Violations {
				t.Error(v)
			}
			for e, n := range s.report.Stats.Excuses {
				if n > 0 {
					t.Errorf("the excuse %s was needed %d times", excuses()[e].name, n)
				}
			}
		})
	}
}

// twoTypesInACut makes a key a set in one datacentre and a map in the other one, and empties the map after the cut.
func twoTypesInACut(t *testing.T) *Report {
	t.Helper()
	s := newCart(t)
	s.inject(Fault{Kind: Cut, For: 3 * time.Second})
	s.do(s.eu, func(d *drawing) *operation { return d.addMembers("tea", "milk") })
	s.put(s.us, "jam")
	s.runUntil(s.now + time.Minute)
	s.do(s.eu, func(d *drawing) *operation { return d.removeFields(types.Map, "jam") })
	s.checkEnd()
	return s.report
}

// twoTypesStay is twoTypesInACut without the removal, so both types have content at the end.
func twoTypesStay(t *testing.T) *Report {
	t.Helper()
	s := newCart(t)
	s.inject(Fault{Kind: Cut, For: 3 * time.Second})
	s.do(s.eu, func(d *drawing) *operation { return d.addMembers("tea", "milk") })
	s.put(s.us, "jam")
	s.runUntil(s.now + time.Minute)
	s.checkEnd()
	return s.report
}

func TestTwoTypesStay(t *testing.T) {
	if r := twoTypesStay(t); r.Failed() || r.Stats.Excuses != (ExcuseStats{}) {
		t.Error(r.Violations, &r.Stats.Excuses)
	}
}

func TestTwoTypesInACut(t *testing.T) {
	if r := twoTypesInACut(t); r.Failed() || r.Stats.Excuses != (ExcuseStats{}) {
		t.Error(r.Violations, &r.Stats.Excuses)
	}
}
