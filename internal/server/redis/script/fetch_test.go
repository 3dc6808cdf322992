package script

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	wanted = "return 'wanted'"
	oneWay = 5 * time.Millisecond
	frozen = time.Hour
)

var wantedSHA = shaOf([]byte(wanted))

// testPeer is a node as the others reach it.
type testPeer struct {
	*Engine
	there, back time.Duration // the delays of a request and of its reply
}

// testPeers implements Peers. The ID of a peer is its index.
type testPeers struct {
	nodes []*testPeer
	asks  atomic.Int64
}

func newTestPeers(n int) *testPeers {
	p, commands := new(testPeers), exec.NewTable()
	for range n {
		p.nodes = append(p.nodes, &testPeer{NewEngine(commands), oneWay, oneWay})
	}
	return p
}

func (p *testPeers) ScriptPeers() (ids []id.Node) {
	for i := range p.nodes {
		ids = append(ids, id.Node(rune(i)))
	}
	return ids
}

func (p *testPeers) AskForScript(ctx context.Context, peer id.Node, ask *core.ScriptAsk) *core.ScriptReply {
	p.asks.Add(1)
	travel := func(delay time.Duration) bool {
		select {
		case <-time.After(delay):
			return true
		case <-ctx.Done():
			return false
		}
	}
	node := p.nodes[peer[0]]
	if !travel(node.there) {
		return nil
	}
	reply := node.answer(ask)
	if !travel(node.back) {
		return nil
	}
	return reply
}

func (*testPeers) AnswerScriptAsks(context.Context, func(*core.ScriptAsk) *core.ScriptReply) {}

func (p *testPeers) fetcher() *Fetcher { return NewFetcher(NewEngine(exec.NewTable()), p) }

func TestSearch(t *testing.T) {
	const nobody = -1
	for _, tt := range []struct {
		name           string
		holder, frozen int // indexes of peers
		asks           int64
		takes          time.Duration
	}{
		{"a first peer has it", 2, nobody, firstPeers, 2 * oneWay},
		{"another peer has it", 99, nobody, 100, 4 * oneWay},
		{"nobody has it", nobody, nobody, 100, 4 * oneWay},
		{"a first peer has it, and one is frozen", 2, 0, firstPeers, 2 * oneWay},
		{"another peer has it, and a first one is frozen", 99, 0, 100, firstTime + 2*oneWay},
		{"nobody has it, and a peer is frozen", nobody, 50, 100, searchTime},
	} {
		synctest.Test(t, func(t *testing.T) {
			peers := newTestPeers(100)
			if tt.holder != nobody {
				peers.nodes[tt.holder].Load([]byte(wanted))
			}
			if tt.frozen != nobody {
				peers.nodes[tt.frozen].there = frozen
			}
			began := time.Now()
			found := peers.fetcher().Fetch(wantedSHA) != nil
			if found != (tt.holder != nobody) || peers.asks.Load() != tt.asks || time.Since(began) != tt.takes {
				t.Errorf("%s: found is %v after %d requests and %v", tt.name, found, peers.asks.Load(), time.Since(began))
			}
		})
	}
}

func TestMalformedSHAIsNotSearched(t *testing.T) {
	peers := newTestPeers(1)
	for _, sha := range []string{"", "abcd", wantedSHA + "00", "x" + wantedSHA[1:]} {
		if peers.fetcher().Fetch(sha) != nil || peers.asks.Load() != 0 {
			t.Errorf("%q was searched", sha)
		}
	}
}

func TestWrongSourceIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := newTestPeers(2)
		damaged, _ := peers.nodes[0].Load([]byte(wanted))
		damaged.source = []byte("return 'other'")
		f := peers.fetcher()
		if f.Fetch(wantedSHA) != nil {
			t.Error("a source with another SHA was accepted")
		}
		peers.nodes[1].Load([]byte(wanted))
		peers.nodes[1].back *= 2
		if s := f.Fetch(wantedSHA); s == nil || string(s.source) != wanted {
			t.Errorf("the later reply has the right source, but the result is %+v", s)
		}
	})
}

func TestMissesShareASearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := newTestPeers(2)
		peers.nodes[1].Load([]byte(wanted))
		f := peers.fetcher()
		var misses sync.WaitGroup
		for range 50 {
			misses.Go(func() {
				if f.Fetch(wantedSHA) == nil {
					t.Error("the script was not found")
				}
			})
		}
		misses.Wait()
		if asks := peers.asks.Load(); asks != 2 {
			t.Errorf("the node has sent %d requests", asks)
		}
	})
}

// A frozen peer keeps a search running after the other peer has said that it lacks the script.
func TestScriptThatIsLoadedDuringASearchIsFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := newTestPeers(2)
		peers.nodes[0].there = frozen
		f := peers.fetcher()
		go f.Fetch(wantedSHA)
		time.Sleep(searchTime / 2)
		peers.nodes[1].Load([]byte(wanted))
		if f.Fetch(wantedSHA) == nil {
			t.Error("the miss got the result of a search that began before the load")
		}
	})
}

func TestFloodOfUnknownSHAs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := newTestPeers(100)
		f := peers.fetcher()
		var misses sync.WaitGroup
		began := time.Now()
		for i := range 2000 {
			misses.Go(func() { f.Fetch(fmt.Sprintf("%040x", i)) })
			time.Sleep(time.Millisecond)
		}
		misses.Wait()
		if most := int64(time.Since(began).Seconds()*asksPerSecond) + asksAtOnce; peers.asks.Load() > most {
			t.Errorf("the node has sent %d requests; at most %d are allowed", peers.asks.Load(), most)
		}
		time.Sleep(time.Second * asksAtOnce / asksPerSecond)
		peers.nodes[99].Load([]byte(wanted))
		if f.Fetch(wantedSHA) == nil {
			t.Error("the script was not found after the flood")
		}
	})
}

func TestExistWaitsOnceForAFrozenPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := newTestPeers(2)
		peers.nodes[0].there = frozen
		peers.nodes[1].Load([]byte(wanted))
		f := peers.fetcher()
		own, _ := f.engine.Load([]byte("return 1"))
		began := time.Now()
		got := fmt.Sprint(f.Exist([]string{wantedSHA, shaOf([]byte("a")), shaOf([]byte("b")), own.SHA}))
		if got != "[true false false true]" || time.Since(began) > 2*searchTime {
			t.Errorf("got %s after %v", got, time.Since(began))
		}
	})
}

// The order of a load and a flush must not depend on whether the request or the reply is slow.
func TestFlushSeparatesEarlierAndLaterLoads(t *testing.T) {
	const slow = flushPause - time.Millisecond
	for _, delays := range [][2]time.Duration{{slow, 0}, {0, slow}} {
		synctest.Test(t, func(t *testing.T) {
			peers := newTestPeers(2)
			holder := peers.nodes[1]
			holder.there, holder.back = delays[0], delays[1]
			peers.nodes[0].there, peers.nodes[0].back = 0, 0 // its old copy arrives first
			peers.nodes[0].Load([]byte(wanted))
			holder.Load([]byte(wanted))
			time.Sleep(time.Nanosecond)
			f := peers.fetcher()
			f.Flush(t.Context())
			holder.Find(wantedSHA) // EVALSHA is not a load
			if f.Fetch(wantedSHA) != nil {
				t.Errorf("%v: a flushed script was fetched", delays)
			}
			f.Flush(t.Context())
			holder.Known([]byte(wanted))
			if f.Fetch(wantedSHA) == nil {
				t.Errorf("%v: a script that was loaded again was not fetched", delays)
			}
		})
	}
}

func TestCopyKeepsTheAgeOfItsOriginal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		origins, copies := newTestPeers(1), newTestPeers(1)
		origins.nodes[0].Load([]byte(wanted))
		time.Sleep(time.Nanosecond)
		flushed := copies.fetcher()
		flushed.Flush(t.Context())
		if NewFetcher(copies.nodes[0].Engine, origins).Fetch(wantedSHA) == nil {
			t.Fatal("a node that was not flushed has not fetched the script")
		}
		if flushed.Fetch(wantedSHA) != nil {
			t.Error("a copy has brought the flushed script back")
		}
	})
}

func TestFlushWhileAFetchedScriptIsCompiled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := newTestPeers(1)
		peers.nodes[0].Load([]byte(wanted))
		f := peers.fetcher()
		for range cap(f.engine.turns) {
			f.engine.takeTurn()
		}
		go f.Fetch(wantedSHA)
		time.Sleep(searchTime)
		f.Flush(t.Context())
		f.engine.endTurn()
		synctest.Wait()
		if f.engine.Find(wantedSHA) != nil {
			t.Error("the search has brought the flushed script back")
		}
	})
}
