package script

import (
	"bytes"
	"container/list"
	"crypto/fips140"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/lua"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// The limits of a run. Lua itself limits the depth of calls.
	maxSteps = 5_000_000
	maxTime  = 3 * time.Second // enough for each script that needed a second with release 0.4
	maxBytes = 64 << 20

	// All scripts of a transaction together have transactionRuns times the steps and the time of one run.
	transactionRuns = 4

	// maxWait limits how long a script waits for its turn.
	maxWait = time.Second

	// MaxSourceBytes limits a script, and with it the time and memory to compile it.
	MaxSourceBytes = core.MaxScriptBytes

	// The cache has at most maxScripts, and maxCachedBytes of their sources. Compiled, they need up to 40 times as much.
	maxScripts     = 1000
	maxCachedBytes = 2 << 20

	errBusy = "TRYAGAIN the node is running too many scripts; nothing was written"
)

// Engine compiles scripts, and keeps those that were used last. It is safe for concurrent use.
type Engine struct {
	commands    exec.Table
	inRedis     func() map[string]bool // the names of all commands; the first unknown command collects them
	limits      lua.Limits
	environment func() *lua.Environment // the first script creates it
	turns       chan struct{}           // has an element for each script that runs or is compiled; this limits their memory

	mu        sync.Mutex
	cached    map[string]*list.Element // by SHA
	order     list.List                // of *entry, the least recently used first
	bytes     int                      // of their sources
	flushedAt time.Time                // of the latest Flush, or zero; no entry was loaded earlier
}

// entry is a script in the cache.
type entry struct {
	script *Script
	// loadedAt is when a client has last sent the source. For a fetched script, it is the earliest time at which that may have
	// happened at the other node. Only its monotonic reading is used.
	loadedAt time.Time
}

// NewEngine returns an Engine whose scripts can call the commands.
func NewEngine(commands exec.Table) *Engine {
	return &Engine{
		commands: commands, inRedis: sync.OnceValue(redisCommands), limits: lua.Limits{Steps: maxSteps, Time: maxTime, Bytes: maxBytes},
		environment: sync.OnceValue(func() *lua.Environment { return lua.NewEnvironment(lua.Fields{"redis": redisLibrary()}) }),
		turns:       make(chan struct{}, min(max(2, runtime.GOMAXPROCS(0)), 8)), cached: map[string]*list.Element{},
	}
}

// Script is a compiled script. It is immutable.
type Script struct {
	SHA string // of its source, in hexadecimal digits

	engine   *Engine
	code     *lua.Code
	source   []byte // for peers that fetch it
	readOnly bool   // its first line has the flag no-writes
}

// shaOf returns the name of a script, or the result of redis.sha1hex.
func shaOf(data []byte) string {
	var sum [sha1.Size]byte
	// With GODEBUG=fips140=only, SHA-1 panics. The Redis protocol prescribes it as a name, and no secret or right depends on it.
	fips140.WithoutEnforcement(func() { sum = sha1.Sum(data) })
	return hex.EncodeToString(sum[:])
}

// Known is Load for a script that the engine has. For other sources it returns nil. It never waits.
func (e *Engine) Known(source []byte) *Script {
	if len(source) > MaxSourceBytes {
		return nil
	}
	return e.reload(shaOf(source))
}

// Load returns the script with a source, or an error line. Unless the script is known, Load waits for a turn and compiles it.
func (e *Engine) Load(source []byte) (*Script, string) {
	if len(source) > MaxSourceBytes {
		return nil, fmt.Sprintf("ERR the script has %d bytes; at most %d are allowed", len(source), MaxSourceBytes)
	}
	sha := shaOf(source)
	if s := e.reload(sha); s != nil {
		return s, ""
	}
	s, line := e.build(sha, source)
	if s != nil {
		e.add(s, time.Now())
	}
	return s, line
}

// build waits for a turn and compiles a script. It returns the script, or an error line.
func (e *Engine) build(sha string, source []byte) (*Script, string) {
	if !e.takeTurn() {
		return nil, errBusy
	}
	defer e.endTurn()
	s := &Script{SHA: sha, engine: e, source: bytes.Clone(source)}
	if err := s.compile(source); err != nil {
		return nil, "ERR Error compiling script (new function): " + shorten(err.Error())
	}
	return s, ""
}

// Find returns the script with a SHA in lower case, or nil.
func (e *Engine) Find(sha string) *Script {
	e.mu.Lock()
	defer e.mu.Unlock()
	if found := e.use(sha); found != nil {
		return found.script
	}
	return nil
}

// reload is Find for a client that has sent the source. Peers that were flushed earlier may then fetch the script.
func (e *Engine) reload(sha string) *Script {
	e.mu.Lock()
	defer e.mu.Unlock()
	found := e.use(sha)
	if found == nil {
		return nil
	}
	found.loadedAt = time.Now()
	return found.script
}

// use returns an entry and makes it the most recently used one, or returns nil. The caller holds e.mu.
func (e *Engine) use(sha string) *entry {
	element := e.cached[sha]
	if element == nil {
		return nil
	}
	e.order.MoveToBack(element)
	return element.Value.(*entry)
}

// answer tells a peer whether the cache has a script.
func (e *Engine) answer(ask *core.ScriptAsk) *core.ScriptReply {
	e.mu.Lock()
	defer e.mu.Unlock()
	element := e.cached[hex.EncodeToString(ask.SHA[:])]
	if element == nil {
		return &core.ScriptReply{}
	}
	found := element.Value.(*entry)
	return &core.ScriptReply{Found: true, Source: found.script.source, Age: time.Since(found.loadedAt)}
}

// isFlushed reports whether Flush was called after a time.
func (e *Engine) isFlushed(loadedAt time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return loadedAt.Before(e.flushedAt)
}

// Flush forgets all scripts.
func (e *Engine) Flush() {
	e.mu.Lock()
	defer e.mu.Unlock()
	clear(e.cached)
	e.order.Init()
	e.bytes = 0
	e.flushedAt = time.Now()
}

// add caches a script, unless Flush was called after it was loaded.
func (e *Engine) add(s *Script, loadedAt time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if loadedAt.Before(e.flushedAt) {
		return
	}
	if found := e.use(s.SHA); found != nil { // another goroutine has compiled it meanwhile
		if loadedAt.After(found.loadedAt) {
			found.loadedAt = loadedAt
		}
		return
	}
	e.cached[s.SHA] = e.order.PushBack(&entry{s, loadedAt})
	e.bytes += len(s.source)
	for len(e.cached) > maxScripts || e.bytes > maxCachedBytes {
		oldest := e.order.Remove(e.order.Front()).(*entry).script
		delete(e.cached, oldest.SHA)
		e.bytes -= len(oldest.source)
	}
}

// takeTurn waits until few enough scripts run. It returns false if that takes longer than a script can.
func (e *Engine) takeTurn() bool {
	select {
	case e.turns <- struct{}{}:
		return true
	case <-time.After(maxWait):
		return false
	}
}

func (e *Engine) endTurn() { <-e.turns }

// compile sets the code of the script, or returns what is wrong with its source.
func (s *Script) compile(source []byte) (err error) {
	if first, _, _ := bytes.Cut(source, []byte("\n")); bytes.HasPrefix(first, []byte("#!lua")) {
		_, flags, _ := strings.Cut(strings.TrimSpace(string(first)), "flags=")
		s.readOnly = slices.Contains(strings.Split(flags, ","), "no-writes")
		source = source[len(first):]
	}
	s.code, err = lua.Compile(string(source))
	return err
}
