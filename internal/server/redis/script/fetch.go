package script

import (
	"context"
	"encoding/hex"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// searchTime limits the wait for the replies of one search. It allows a round trip to another continent.
	searchTime = 400 * time.Millisecond

	// A search first asks firstPeers, and the others when these have answered or after firstTime. Otherwise all members would
	// send a script that all of them have.
	firstPeers = 3
	firstTime  = 50 * time.Millisecond

	// These limit the requests of a node, so that a flood of unknown SHAs is not multiplied by the size of the cluster.
	asksPerSecond = 2000
	asksAtOnce    = id.MaxMembers

	// flushPause delays the reply to SCRIPT FLUSH. See Fetcher.Flush.
	flushPause = 50 * time.Millisecond
)

// Peers carries the requests for scripts between nodes.
type Peers interface {
	// ScriptPeers returns the other nodes that read these requests and are likely to answer, the nearest first.
	ScriptPeers() []id.Node
	// AskForScript returns the reply of a peer. It returns nil if the request could not be sent, or when ctx ends.
	AskForScript(ctx context.Context, peer id.Node, ask *core.ScriptAsk) *core.ScriptReply
	// AnswerScriptAsks answers the requests of peers with the results of answer, until ctx ends.
	AnswerScriptAsks(ctx context.Context, answer func(*core.ScriptAsk) *core.ScriptReply)
}

// Fetcher copies scripts from the engines of other nodes to that of this node. It is safe for concurrent use.
type Fetcher struct {
	engine   *Engine
	peers    Peers              // nil: there are none
	searches singleflight.Group // by SHA; the result is the time at which the search began
	asks     *rate.Limiter
}

// NewFetcher returns a Fetcher. peers may be nil.
func NewFetcher(engine *Engine, peers Peers) *Fetcher {
	return &Fetcher{engine: engine, peers: peers, asks: rate.NewLimiter(asksPerSecond, asksAtOnce)}
}

// Serve answers the requests of peers until ctx ends.
func (f *Fetcher) Serve(ctx context.Context) {
	if f.peers != nil {
		f.peers.AnswerScriptAsks(ctx, f.engine.answer)
	}
}

// Fetch asks the peers for the script with a SHA in lower case, and returns it, or nil. It waits for at most two searches.
func (f *Fetcher) Fetch(sha string) *Script {
	ask := new(core.ScriptAsk)
	sum, err := hex.DecodeString(sha)
	if err != nil || len(sum) != len(ask.SHA) || f.peers == nil {
		return nil
	}
	copy(ask.SHA[:], sum)
	calledAt := time.Now()
	for {
		began, _, _ := f.searches.Do(sha, func() (any, error) {
			began := time.Now()
			f.search(sha, ask)
			return began, nil
		})
		// A search that was already running may have asked a peer before the client loaded the script there. The next one cannot.
		isStale := began.(time.Time).Before(calledAt)
		if s := f.engine.Find(sha); s != nil || !isStale {
			return s
		}
	}
}

// Exist reports for each SHA in lower case whether this node has the script or can fetch it.
func (f *Fetcher) Exist(shas []string) []bool {
	exist := make([]bool, len(shas))
	began := time.Now()
	for i, sha := range shas {
		exist[i] = f.engine.Find(sha) != nil
		// A slow peer must not delay the command once for each SHA. The client loads the scripts that are reported as missing.
		if !exist[i] && time.Since(began) < searchTime {
			exist[i] = f.Fetch(sha) != nil
		}
	}
	return exist
}

// Flush forgets this node's scripts. Scripts that were loaded earlier at other nodes are not fetched until they are loaded again.
func (f *Fetcher) Flush(ctx context.Context) {
	f.engine.Flush()
	if f.peers == nil || len(f.peers.ScriptPeers()) == 0 {
		return
	}
	// A fetched script seems older than it is, by the time that the request took to reach the peer. Without the pause, a script that
	// the client loads there right after the flush would seem to have been loaded before it.
	select {
	case <-time.After(flushPause):
	case <-ctx.Done():
	}
}

// offer is a script that a peer has sent.
type offer struct {
	source   []byte
	loadedAt time.Time // see entry
}

// search asks the peers for a script, and adds it to the engine if one of them has it.
func (f *Fetcher) search(sha string, ask *core.ScriptAsk) {
	if f.engine.Find(sha) != nil { // the previous search has ended since the caller's miss
		return
	}
	found := f.firstOffer(sha, ask)
	if found == nil {
		return
	}
	if s, _ := f.engine.build(sha, found.source); s != nil { // after NOSCRIPT the client sends the source, and gets the error
		f.engine.add(s, found.loadedAt)
	}
}

// firstOffer returns the first valid offer of a peer, or nil.
func (f *Fetcher) firstOffer(sha string, ask *core.ScriptAsk) *offer {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), searchTime)
	defer cancel()
	peers := f.peers.ScriptPeers()
	offers := make(chan *offer, len(peers))
	pending := 0
	askGroup := func(group []id.Node, giveUp <-chan time.Time) *offer {
		if f.asks.AllowN(time.Now(), len(group)) {
			for _, peer := range group {
				asking.Go(func() { offers <- f.askPeer(ctx, peer, sha, ask) })
			}
			pending += len(group)
		}
		return awaitOffer(offers, &pending, giveUp)
	}
	first := min(firstPeers, len(peers))
	if found := askGroup(peers[:first], time.After(firstTime)); found != nil {
		return found
	}
	return askGroup(peers[first:], nil) // each request ends with ctx
}

// awaitOffer receives the results of pending requests until one is an offer. It returns nil if none is left, or at giveUp.
func awaitOffer(offers <-chan *offer, pending *int, giveUp <-chan time.Time) *offer {
	for *pending > 0 {
		select {
		case found := <-offers:
			*pending--
			if found != nil {
				return found
			}
		case <-giveUp:
			return nil
		}
	}
	return nil
}

// askPeer returns the offer of a peer, or nil if it has none that this node may use.
func (f *Fetcher) askPeer(ctx context.Context, peer id.Node, sha string, ask *core.ScriptAsk) *offer {
	askedAt := time.Now()
	reply := f.peers.AskForScript(ctx, peer, ask)
	if reply == nil || !reply.Found || shaOf(reply.Source) != sha {
		return nil
	}
	// The peer measured the age after askedAt, so a copy never seems younger than its original, and cannot undo a flush.
	loadedAt := askedAt.Add(-reply.Age)
	if f.engine.isFlushed(loadedAt) { // another peer may have got the script again since
		return nil
	}
	return &offer{reply.Source, loadedAt}
}
