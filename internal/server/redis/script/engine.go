package script

import (
	"bytes"
	"container/list"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script/lua"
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
	MaxSourceBytes = 64 << 10

	// The cache has at most maxScripts, and maxCachedBytes of their sources. Compiled, they need up to 40 times as much.
	maxScripts     = 1000
	maxCachedBytes = 2 << 20

	errBusy = "TRYAGAIN the node is running too many scripts; nothing was written"
)

// Engine compiles scripts, and keeps those that were used last. It is safe for concurrent use.
type Engine struct {
	commands    onekey.Table
	limits      lua.Limits
	environment func() *lua.Environment // the first script creates it
	turns       chan struct{}           // has an element for each script that runs or is compiled; this limits their memory

	mu     sync.Mutex
	cached map[string]*list.Element // by SHA
	order  list.List                // of *Script, the least recently used first
	bytes  int                      // of their sources
}

// NewEngine returns an Engine whose scripts can call the commands.
func NewEngine(commands onekey.Table) *Engine {
	return &Engine{
		commands: commands, limits: lua.Limits{Steps: maxSteps, Time: maxTime, Bytes: maxBytes},
		environment: sync.OnceValue(func() *lua.Environment { return lua.NewEnvironment(lua.Fields{"redis": redisLibrary()}) }),
		turns:       make(chan struct{}, min(max(2, runtime.GOMAXPROCS(0)), 8)), cached: map[string]*list.Element{},
	}
}

// Script is a compiled script. It is immutable.
type Script struct {
	SHA string // of its source, in hexadecimal digits

	engine   *Engine
	code     *lua.Code
	size     int  // of its source, in bytes
	readOnly bool // its first line has the flag no-writes
}

func shaOf(data []byte) string {
	sum := sha1.Sum(data)
	return hex.EncodeToString(sum[:])
}

// Known returns the script with a source if the engine has it, or nil. It never waits.
func (e *Engine) Known(source []byte) *Script {
	if len(source) > MaxSourceBytes {
		return nil
	}
	return e.Find(shaOf(source))
}

// Load returns the script with a source, or an error line. Unless the script is known, Load waits for a turn and compiles it.
func (e *Engine) Load(source []byte) (*Script, string) {
	if len(source) > MaxSourceBytes {
		return nil, fmt.Sprintf("ERR the script has %d bytes; at most %d are allowed", len(source), MaxSourceBytes)
	}
	sha := shaOf(source)
	if s := e.Find(sha); s != nil {
		return s, ""
	}
	if !e.takeTurn() {
		return nil, errBusy
	}
	defer e.endTurn()
	s := &Script{SHA: sha, engine: e, size: len(source)}
	if err := s.compile(source); err != nil {
		return nil, "ERR Error compiling script (new function): " + shorten(err.Error())
	}
	e.add(s)
	return s, ""
}

// Find returns the script with a SHA in lower case, or nil.
func (e *Engine) Find(sha string) *Script {
	e.mu.Lock()
	defer e.mu.Unlock()
	element := e.cached[sha]
	if element == nil {
		return nil
	}
	e.order.MoveToBack(element)
	return element.Value.(*Script)
}

// Flush forgets all scripts.
func (e *Engine) Flush() {
	e.mu.Lock()
	defer e.mu.Unlock()
	clear(e.cached)
	e.order.Init()
	e.bytes = 0
}

func (e *Engine) add(s *Script) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.cached[s.SHA] != nil {
		return
	}
	e.cached[s.SHA] = e.order.PushBack(s)
	e.bytes += s.size
	for len(e.cached) > maxScripts || e.bytes > maxCachedBytes {
		oldest := e.order.Remove(e.order.Front()).(*Script)
		delete(e.cached, oldest.SHA)
		e.bytes -= oldest.size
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
