package schedule

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script"
)

// noon is what the wall clock of a driver shows at first. Its Unix time is 1,000,000 s.
const noon = 1_000_000 * time.Second

// driver runs a KeyQueue step by step.
type driver struct {
	*KeyQueue
	now     core.Now
	results []Result
}

func newDriver() *driver {
	q := NewKeyQueue(Limits{Timeout: timeout, MaxBytes: 100}, 1, kvstore.NewKey("k"), rand.New(rand.NewPCG(1, 2)))
	return &driver{KeyQueue: q, now: core.Now{Wall: noon}}
}

// add adds commands, which commas separate. "eval" is followed by a script without spaces.
func (d *driver) add(commands string) {
	for text := range strings.SplitSeq(commands, ", ") {
		var c exec.Command
		if source, ok := strings.CutPrefix(text, "eval "); ok {
			s, _ := script.NewEngine(exec.NewTable()).Load([]byte(source))
			c = s.Command(script.Call{Keys: [][]byte{[]byte("k")}})
		} else {
			c = parse(text)
		}
		d.Add(&Job{Command: c, Arrived: d.now.Mono, Done: func(r Result) { d.results = append(d.results, r) }})
	}
}

func (d *driver) next() *clientop.Request {
	q, _ := d.Next(func() core.Now { return d.now })
	return q
}

// finish lets some time pass, and answers the request.
func (d *driver) finish(after time.Duration, code contract.Code, v clientop.GuardedValue) {
	d.now.Mono, d.now.Wall = d.now.Mono+after, d.now.Wall+after
	r := clientop.Result{Code: code, Guarded: &v}
	if code == contract.CodeTimeout {
		r = clientop.Result{Code: code, Outcome: clientop.Unknown}
	}
	d.Finish(d.now, r)
}

// The key has 60 s left. By this node's wall clock it has expired an hour ago.
func TestLifetimes(t *testing.T) {
	const call = "eval redis.call"
	for _, tt := range []struct {
		batches string // the commands of each batch arrive when those before "; " have ended; each request takes 10 ms
		want    string // the expiry of each write by the wall clock, its TTL and its condition, and the replies
	}{
		{"set k 1 ex 5", "5s 5s always, OK"},
		{"set k 1 px 5", "5ms 5ms always, OK"},
		{"setex k 5 1; psetex k 5 1", "5s 5s always, OK, 15ms 5ms always, OK"},
		{"expire k 5; pexpire k 5", "5.01s 5s if 1, 1, 25ms 5ms if 2, 1"},
		{"getex k ex 5", "5.01s 5s if 1, 7"},
		{call + "('pexpire','k',5)", "15ms 5ms if 1, nil"},

		{"set k 1 exat 1000005; set k 1 pxat 1000005000", "5s 0s always, OK, 5s 0s always, OK"},
		{"expireat k 1000005; pexpireat k 1000006000; getex k exat 1000007", "5s 0s if 1, 1, 6s 0s if 2, 1, 7s 0s if 3, 7"},
		{"set k 1 ex 9, expireat k 1000005, pttl k", "5s 0s always, OK, 1, 5000"},
		{"set k 1 ex 9, persist k, pttl k", "never 0s always, OK, 1, -1"},
		{"set k 1 ex 9, set k 2", "never 0s always, OK, OK"},
		{"set k 1 ex 9, del k, incr k", "never 0s always, OK, 1, 1"},

		{"incr k; append k 0; set k 1 keepttl", "-1h0m0s 0s if 1, 8, -1h0m0s 0s if 2, 2, -1h0m0s 0s if 3, OK"},
		{call + "('incr','k')", "-1h0m0s 0s if 1, nil"},
		{"set k 1 ex 5, incr k, set k 3 keepttl; incr k, pttl k", "5s 5s always, OK, 2, OK, 5s 0s if 2, 4, 4990"},
		{"del k, hset k a 1, expire k 5; hset k b 1; hdel k a", "5.01s 5s if 1, 1, 1, 1, 5.01s 0s if 2, 1, 5.01s 0s if 3, 1"},
		{"del k, sadd k a, expire k 5; sadd k b", "5.01s 5s if 1, 1, 1, 1, 5.01s 0s if 2, 1"},

		{"pttl k, ttl k, expiretime k", "59990, 60, 996400"}, // PTTL rounds down
		{"incr k; incr k, pttl k", "-1h0m0s 0s if 1, 8, -1h0m0s 0s if 2, 9, 59980"},
		{"setnx k 1, pttl k", "never 0s if 0, 0, 59990"},
		{"eval return(redis.call('pttl','k'))", "59990"},
		{"expire k 50 gt, expire k 70 lt, expire k 50 lt", "50.01s 50s if 1, 0, 0, 1"},
	} {
		d, events := newDriver(), []string(nil)
		stored := clientop.GuardedValue{Type: types.Value, Data: []byte("7"), Version: 1, Expires: int64(noon - time.Hour), Left: time.Minute + 900*time.Microsecond}
		for commands := range strings.SplitSeq(tt.batches, "; ") {
			d.add(commands)
			for q := d.next(); q != nil; q = d.next() {
				w := q.Guarded.Write
				if q.Op == clientop.OpGuardedWrite {
					events = append(events, showLifetime(&w))
				}
				switch {
				case q.Op == clientop.OpGuardedGet:
					d.finish(trip, contract.CodeOK, stored)
				case w.Holds(&stored):
					stored.Version++
					d.finish(trip, contract.CodeOK, clientop.GuardedValue{Version: stored.Version})
				default:
					d.finish(trip, contract.CodeConditionFailed, stored)
				}
			}
			for _, r := range d.results {
				events = append(events, show(r.Reply))
			}
			d.results = nil
		}
		if got := strings.Join(events, ", "); got != tt.want {
			t.Errorf("%s\ngot  %s\nwant %s", tt.batches, got, tt.want)
		}
	}
}

func showLifetime(w *clientop.GuardedWrite) string {
	end, condition := "never", "always"
	if w.Value.Expires != 0 {
		end = (time.Duration(w.Value.Expires) - noon).String()
	}
	if w.If != clientop.Always {
		condition = fmt.Sprint("if ", w.Version)
	}
	if w.Value.Left != 0 {
		condition += " with a time left"
	}
	return fmt.Sprint(end, " ", w.Value.TTL, " ", condition)
}

// Each lost try of a change counts once, and the next change begins with none.
func TestLosses(t *testing.T) {
	d := newDriver()
	try := func(want uint32, code contract.Code) {
		t.Helper()
		if q := d.next(); q.Op != clientop.OpGuardedWrite || q.Guarded.Write.Losses != want {
			t.Fatalf("%v with %d losses; want a write with %d", q.Op, q.Guarded.Write.Losses, want)
		}
		d.finish(trip, code, clientop.GuardedValue{Type: types.Value, Data: []byte("1"), Version: 1})
	}
	d.add("setnx k 1")
	try(0, contract.CodeConditionFailed) // so it ends without a write
	for range 2 {
		for losses := range uint32(3) {
			d.add("incr k")
			try(losses, contract.CodeConditionFailed)
		}
		try(3, contract.CodeOK)
	}
}

func TestTimeoutsNameTheirCause(t *testing.T) {
	type answer struct {
		after time.Duration
		code  contract.Code
	}
	lost, silent := answer{timeout / 5, contract.CodeConditionFailed}, answer{timeout / 5, contract.CodeTimeout}
	for _, tt := range []struct {
		name    string
		answers []answer // to the writes
		want    Delay
	}{
		{"it always loses", []answer{lost, lost, lost, lost, lost}, OtherWrites},
		{"the time ends during the last try", []answer{lost, lost, lost, lost, silent}, OtherWrites},
		{"the owners fail after some losses", []answer{lost, lost, {3 * timeout / 5, contract.CodeTimeout}}, Owners},
		{"the owners fail", []answer{{timeout, contract.CodeTimeout}}, Owners},
		{"one try takes all the time", []answer{{timeout, contract.CodeConditionFailed}}, SlowCommands},
	} {
		d := newDriver()
		d.add("incr k, guard.version k") // the second one waits behind the first
		d.next()
		d.finish(0, contract.CodeNotFound, clientop.GuardedValue{})
		for _, a := range tt.answers {
			d.next()
			d.finish(a.after, a.code, clientop.GuardedValue{})
		}
		if d.next() != nil || len(d.results) != 2 {
			t.Fatalf("%s: %d jobs have ended", tt.name, len(d.results))
		}
		for _, r := range d.results {
			if r.Code != contract.CodeTimeout || r.Delay != tt.want {
				t.Errorf("%s: %v with the delay %d; want %d", tt.name, r.Code, r.Delay, tt.want)
			}
		}
	}
}

func TestChangeOfTheExpiryNeedsNoData(t *testing.T) {
	d := newDriver()
	d.limits.Agreed = func() core.Format { return core.FormatKeptData }
	d.add("expire k 60")
	if read := d.next(); read.Options.Fetch != clientop.FetchHead {
		t.Errorf("the read fetches %v", read.Options.Fetch)
	}
	d.finish(0, contract.CodeOK, clientop.GuardedValue{Type: types.Value, Version: 7, Data: []byte("v"), Omitted: 99})
	d.add("get k")
	if w := d.next().Guarded.Write; w.If != clientop.IfVersion || w.Version != 7 || w.Value.Omitted != 99 || w.Value.TTL != time.Minute {
		t.Errorf("the write is %+v", w)
	}
	d.finish(0, contract.CodeOK, clientop.GuardedValue{Version: 8})
	if read := d.next(); len(d.results) != 1 || read.Op != clientop.OpGuardedGet || read.Options.Fetch == clientop.FetchHead {
		t.Errorf("after %d results, the next request is %+v", len(d.results), read)
	}
}
