package script

import (
	"container/list"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/parse"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
)

const (
	// maxSourceBytes limits a script. The time to compile one grows with the square of its constants.
	maxSourceBytes = 64 << 10

	// The cache has at most maxScripts, and maxCachedBytes of their sources. Compiled, they need up to 30 times as much.
	maxScripts     = 1000
	maxCachedBytes = 2 << 20

	// chunkName is the name of a script in errors.
	chunkName = "user_script"

	errBusy = "TRYAGAIN the node runs too many scripts; nothing was written"
)

// Engine compiles scripts, and keeps those that were used last. It is safe for concurrent use.
type Engine struct {
	commands onekey.Table
	library  func() library
	turns    chan struct{} // has an element for each script that runs or is compiled; this limits their memory

	mu     sync.Mutex
	cached map[string]*list.Element // by SHA
	order  list.List                // of *Script, the least recently used first
	bytes  int                      // of their sources
}

// NewEngine returns an Engine whose scripts can call the commands.
func NewEngine(commands onekey.Table) *Engine {
	return &Engine{
		commands: commands, library: sync.OnceValue(newLibrary),
		turns: make(chan struct{}, min(max(2, runtime.GOMAXPROCS(0)), 8)), cached: map[string]*list.Element{},
	}
}

// Script is a compiled script. It is immutable.
type Script struct {
	SHA string // of its source, in hexadecimal digits

	engine       *Engine
	proto        *lua.FunctionProto
	size         int  // of its source, in bytes
	readOnly     bool // its first line has the flag no-writes
	closureBytes int  // the memory of its largest closure
}

func shaOf(data []byte) string {
	sum := sha1.Sum(data)
	return hex.EncodeToString(sum[:])
}

// Load returns the script with a source, or an error line.
func (e *Engine) Load(source []byte) (*Script, string) {
	if len(source) > maxSourceBytes {
		return nil, fmt.Sprintf("ERR the script has %d bytes; at most %d are allowed", len(source), maxSourceBytes)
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
	if err := s.compile(string(source)); err != nil {
		return nil, "ERR Error compiling script (new function): " + shorten(strings.Join(strings.Fields(err.Error()), " "))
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
	case <-time.After(maxTime):
		return false
	}
}

func (e *Engine) endTurn() { <-e.turns }

func (s *Script) compile(source string) (err error) {
	defer func() {
		if fault := recover(); fault != nil { // of rewrite, or of the compiler
			err = fmt.Errorf("%s: %v", chunkName, fault)
		}
	}()
	if first, _, _ := strings.Cut(source, "\n"); strings.HasPrefix(first, "#!lua") {
		_, flags, _ := strings.Cut(strings.TrimSpace(first), "flags=")
		s.readOnly = slices.Contains(strings.Split(flags, ","), "no-writes")
		source = source[len(first):]
	}
	chunk, err := parse.Parse(strings.NewReader(source), chunkName)
	if err != nil {
		return err
	}
	if s.proto, err = lua.Compile(rewrite(chunk), chunkName); err != nil {
		return err
	}
	s.prepare(s.proto)
	return nil
}

// prepare finds the largest closure. It also takes from each function the table arg of Lua 5.0, which each call would allocate.
func (s *Script) prepare(p *lua.FunctionProto) {
	p.IsVarArg &^= lua.VarArgNeedsArg
	s.closureBytes = max(s.closureBytes, closureBytes+int(p.NumUpvalues)*upvalueBytes)
	for _, inner := range p.FunctionPrototypes {
		s.prepare(inner)
	}
}

// Command returns the command that runs the script. key may be nil. The command keeps key and args.
func (s *Script) Command(key []byte, args [][]byte, readOnly bool) onekey.Command {
	readOnly = readOnly || s.readOnly
	apply := func(v core.GuardedValue, env onekey.Env) (core.GuardedValue, onekey.Reply) {
		if !s.engine.takeTurn() {
			return v, onekey.Abort(errBusy)
		}
		defer s.engine.endTurn()
		r := &run{script: s, library: s.engine.library(), key: key, args: args, readOnly: readOnly, value: v, env: env}
		reply, line := r.execute()
		switch {
		case r.exceeded != nil:
			return v, onekey.Abort(line)
		case line != "":
			return v, onekey.Error(line)
		}
		return r.value, reply
	}
	return onekey.Command{Key: key, Apply: apply, ReadOnly: readOnly, If: core.IfVersion}
}
