package script

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
	"github.com/dynamo-kv/dynamo/internal/testkit/bubble"
)

// The files in ../testdata compare what scripts compute with Redis.

// evaluate runs a script on a missing key, and returns the new value and the text of the reply.
func evaluate(e *Engine, source string) (core.GuardedValue, string) {
	s, line := e.Load([]byte(source))
	if line != "" {
		return core.GuardedValue{}, line
	}
	v, reply := s.Command([]byte("k"), nil, false).Apply(core.GuardedValue{}, onekey.Env{MaxBytes: 1 << 20, Random: rand.New(rand.NewPCG(1, 2))})
	return v, string(reply.Data)
}

// A script that reaches a limit ends, and changes nothing. The time stands still here, so it is never the reason.
func TestLimits(t *testing.T) {
	const (
		steps  = "needs more than 5000000 steps"
		memory = "allocates more than 64 MiB"
		// begin changes the key, and uses most of the budget, so that the tests end soon.
		begin = "redis.call('set', KEYS[1], 1) local s = ('x'):rep(2^16) redis.spend() local t = {} "
	)
	for source, want := range map[string]string{
		"while true do pcall(function() while true do end end) end": steps,
		"s:find('.-.-.-y')":                                         steps,
		"s:rep(2^30)":                                               memory,
		"while true do s = s .. s end":                              memory,
		"while true do pcall(s.rep, s, 2^20) end":                   memory,
		"t[6e7] = 1":                                                memory,
		"t.a, t[6e7] = 1, 1":                                        memory,
		"t = {[6e7] = 1}":                                           memory,
		"rawset(t, 6e7, 1)":                                         memory,
		"table.insert(t, 6e7, 1)":                                   memory,
		"setmetatable({}, {__newindex = t})[6e7] = 1":               memory,
		"for i = 1, 1e9 do t[i] = i end":                            memory,
		"for i = 1, 1e9 do t[-i] = i end":                           memory,
		"while true do t = {t} end":                                 memory,
		"while true do t = {t, s:byte(1, 5000)} end":                memory,
		"while true do local u = t t = function() return u end end": memory,
		"while true do local u = t local function f() return u end t = f end": memory,
		"while true do pcall(error, s) end":                                   memory,
		"while true do s:upper() end":                                         memory,
		"s:gsub('.', s)":                                                      memory,
		"for i = 1, 999 do t[i] = s end table.concat(t)":                      memory,
		"while true do s = string.format('%s%s', s, s) end":                   memory,
		"for i = 1, 40 do t = {t, t, s} end cjson.encode(t)":                  memory,
		"while true do redis.call('set', KEYS[1], s) end":                     memory,
		"for i = 1, 40 do t = {s, t, t} end return t":                         "the reply of the script has more than 16 MiB",
		"t[1] = t return t":                                                   "nested in more than 64 levels",
		"t[1] = t cjson.encode(t)":                                            "nested in more than 64 levels",
		"cjson.decode(('['):rep(99) .. (']'):rep(99))":                        "nested in more than 64 levels",
		"local function f() return 1 + f() end f()":                           "stack overflow",
		"local function f() assert(pcall(f)) end f()":                         "stack overflow",
		"s:find(('x?'):rep(999))":                                             "pattern too complex",
		"unpack(t, 1, 1e8)":                                                   "too many results",
		"s:byte(1, -1)":                                                       "registry overflow",
		"string.format('%999999d', 1)":                                        "invalid option",
		"redis.call('setrange', KEYS[1], 2^20, 'x')":                          "the value would have more than",
		"return " + strings.Repeat("not ", 1000) + "1":                        "more than 400 levels",
		"return '" + strings.Repeat("x", maxSourceBytes) + "'":                "at most 65536 are allowed",
	} {
		bubble.Test(t, func(t *testing.T) {
			e := NewEngine(onekey.NewTable())
			e.library().modules["redis"]["spend"] = func(r *run, _ *lua.LState) int {
				r.steps, r.bytes = maxSteps-200_000, maxBytes-1<<20
				return 0
			}
			if v, got := evaluate(e, begin+source); !strings.Contains(got, want) || v.Exists() {
				t.Errorf("%.100s\ngot  %.200s, and the value %q\nwant %s", source, got, v.Data, want)
			}
		})
	}
}

func TestTimeLimit(t *testing.T) {
	b := budget{deadline: time.Now().Add(-time.Second)}
	for range stepsPerCheck {
		b.Done()
	}
	select {
	case <-b.Done():
	default:
		t.Error("the script may go on after its deadline")
	}
}

func TestScriptsWaitForTheirTurn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		e := NewEngine(onekey.NewTable())
		evaluate(e, "return 'done'")
		for range cap(e.turns) {
			e.takeTurn()
		}
		if _, got := evaluate(e, "return 'done'"); got != errBusy {
			t.Errorf("without a turn: %s", got)
		}
		time.AfterFunc(maxTime/2, e.endTurn)
		if _, got := evaluate(e, "return 'done'"); got != "done" {
			t.Errorf("with a turn: %s", got)
		}
	})
}

func TestTransactionWithoutATurnChangesNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		e, key := NewEngine(onekey.NewTable()), []byte("k")
		s, _ := e.Load([]byte("return 1"))
		incr, _ := e.commands["incr"].Parse([][]byte{[]byte("incr"), key})
		for range cap(e.turns) {
			e.takeTurn()
		}
		both := onekey.Transaction(key, []onekey.Command{incr, s.Command(key, nil, false), incr}, nil)
		if v, reply := both.Apply(core.GuardedValue{}, onekey.Env{MaxBytes: 100}); v.Exists() || string(reply.Data) != errBusy {
			t.Errorf("the value is %q, and the reply %+v", v.Data, reply)
		}
	})
}

func TestScriptsAreIsolated(t *testing.T) {
	e := NewEngine(onekey.NewTable())
	for name := range strings.FieldsSeq("os io debug package coroutine channel load loadstring loadfile dofile require module print " +
		"collectgarbage getfenv setfenv newproxy _G _printregs") {
		if _, got := evaluate(e, "return "+name); !strings.Contains(got, "nonexistent global variable") {
			t.Errorf("%s: %s", name, got)
		}
	}
	const source = "local before = ('a'):upper() .. type(math.seen) string.upper, math.seen = string.lower, 1 getmetatable('').__index = nil return before"
	for range 2 {
		if _, got := evaluate(e, source); got != "Anil" {
			t.Error(got)
		}
	}
	if _, got := evaluate(e, "#!lua flags=no-writes\n\nredis.call('del', KEYS[1])"); !strings.Contains(got, "read-only") || !strings.HasSuffix(got, ":3.") {
		t.Error(got)
	}
}

func TestCacheKeepsWhatWasUsedLast(t *testing.T) {
	for _, tt := range []struct{ scripts, padding int }{{maxScripts, 0}, {maxCachedBytes / 60_000, 60_000}} {
		e := NewEngine(onekey.NewTable())
		load := func(i int) string {
			s, line := e.Load(fmt.Append(nil, "return ", i, strings.Repeat(" ", tt.padding)))
			if line != "" {
				t.Fatal(line)
			}
			return s.SHA
		}
		used, unused := load(0), load(1)
		for i := 2; i <= tt.scripts; i++ {
			e.Find(used)
			load(i)
		}
		if e.Find(used) == nil || e.Find(unused) != nil || len(e.cached) != tt.scripts {
			t.Errorf("%+v: the cache has %d scripts, or the wrong ones", tt, len(e.cached))
		}
	}
}

// BenchmarkRelease runs the script with which clients release a lock.
func BenchmarkRelease(b *testing.B) {
	e := NewEngine(onekey.NewTable())
	b.ReportAllocs()
	for b.Loop() {
		evaluate(e, "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0")
	}
}
