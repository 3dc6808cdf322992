package script

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/lua"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// The files in ../testdata and the generated scripts of test/redis compare what scripts compute with Redis.

// evaluate runs a script on a missing key, and returns the new value and the text of the reply.
func evaluate(e *Engine, source string) (clientop.GuardedValue, string) {
	s, line := e.Load([]byte(source))
	if line != "" {
		return clientop.GuardedValue{}, line
	}
	v, reply := s.Command(Call{Keys: [][]byte{[]byte("k")}}).Apply(clientop.GuardedValue{}, exec.Env{MaxBytes: 1 << 20, Random: rand.New(rand.NewPCG(1, 2))})
	return v, string(reply.Data)
}

// A script that reaches a limit ends, and changes nothing. The limits are low here, so that the test ends soon.
func TestLimits(t *testing.T) {
	const (
		steps  = "needs more than 100000 steps"
		memory = "allocates more than 1 MiB"
		begin  = "redis.call('set', KEYS[1], 1) local s = ('x'):rep(2^16) local t = {} "
	)
	e := NewEngine(exec.NewTable())
	e.limits = lua.Limits{Steps: 100_000, Time: time.Hour, Bytes: 1 << 20}
	for source, want := range map[string]string{
		"while true do end": steps,
		"while true do pcall(function() while true do end end) end": steps,
		"xpcall(error, function() while true do end end)":           steps,
		"s:rep(2^30)":                                                           memory,
		"pcall(s.rep, s, 2^20)":                                                 memory,
		"while true do s = s .. s end":                                          memory,
		"for i = 1, 1e9 do t[-i] = i end":                                       memory,
		"while true do t = {t} end":                                             memory,
		"while true do local u = t t = function() return u end end":             memory,
		"s:gsub('.', s:sub(1, 999))":                                            memory,
		"for i = 1, 999 do t[i] = s end table.concat(t)":                        memory,
		"for i = 1, 40 do t = {t, t, s} end cjson.encode(t)":                    memory,
		"for i = 1, 999 do t[i] = s end redis.call('sadd', KEYS[1], unpack(t))": memory,
		"for i = 1, 40 do t = {s, t, t} end return t":                           "the reply of the script has more than 32 MiB",
		"t[1] = t return t":                                                     "nested more than 64 levels deep",
		"t.map = t return t":                                                    "nested more than 64 levels deep",
		"cjson.decode_max_depth(1e6) cjson.decode(('['):rep(20001))":            "nested more than 20000 levels deep",
		"cjson.encode_max_depth(1e6) t[1] = t pcall(cjson.encode, t)":           "nested more than 20000 levels deep",
		"s:find(('x?'):rep(2^16))":                                              memory,
		"redis.call('setrange', KEYS[1], 2^20, 'x')":                            "the value would have more than",
		"return " + strings.Repeat("not ", 1000) + "1":                          "too many syntax levels",
		"return '" + strings.Repeat("x", MaxSourceBytes) + "'":                  "at most 65536 are allowed",
	} {
		if v, got := evaluate(e, begin+source); !strings.Contains(got, want) || v.Exists() {
			t.Errorf("%.100s\ngot  %.200s, and the value %q\nwant %s", source, got, v.Data, want)
		}
		if _, got := evaluate(e, "return 'done'"); got != "done" {
			t.Fatalf("after %.100s: %s", source, got)
		}
	}
}

// Redis raises the errors of Lua's own limits too, so the earlier writes stay.
func TestLimitsOfLua(t *testing.T) {
	const begin = "redis.call('set', KEYS[1], 1) local s = ('x'):rep(2^16) local t = {} "
	e := NewEngine(exec.NewTable())
	for source, want := range map[string]string{
		"t[1] = t cjson.encode(t)":                                          "excessive nesting (1001)",
		"cjson.decode(('['):rep(9999))":                                     "too many nested data structures (1001)",
		"local function f() error(select(2, pcall(f)), 0) end f()":          "C stack overflow",
		"t.__index = function() return t.x end return setmetatable(t, t).x": "C stack overflow",
		"local function f() ('x'):gsub('x', f) end f()":                     "C stack overflow",
		"unpack(t, 1, 1e8)":                                                 "too many results",
		"unpack(t, -2, 2^31 - 1)":                                           "too many results",
		"s:byte(1, -1)":                                                     "string slice too long",
		"string.format('%999999d', 1)":                                      "invalid format",
	} {
		if v, got := evaluate(e, begin+source); !strings.Contains(got, want) || !v.Exists() {
			t.Errorf("%s\ngot  %.200s, and the value %q\nwant %s", source, got, v.Data, want)
		}
	}
}

func TestUsualLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the time stands still
		e := NewEngine(exec.NewTable())
		for source, want := range map[string]string{
			"for i = 1, 1e7 do end":                     "needs more than 5000000 steps",
			"local function f() return 1 + f() end f()": "stack overflow",
			"return tostring(#('x'):rep(2^26 + 1))":     "allocates more than 64 MiB",
		} {
			if _, got := evaluate(e, source); !strings.Contains(got, want) {
				t.Errorf("%s\ngot  %.200s\nwant %s", source, got, want)
			}
		}
	})
}

func TestGarbageDoesNotCount(t *testing.T) {
	e := NewEngine(exec.NewTable())
	e.limits.Time, e.limits.Bytes = time.Hour, 1<<20
	if _, got := evaluate(e, "for i = 1, 400 do local s = ('x'):rep(9999) .. i end return 'done'"); got != "done" {
		t.Error(got)
	}
}

// The time also ends inside functions of the library, where no steps pass. Without the limit, each script would take seconds.
func TestTimeLimit(t *testing.T) {
	e := NewEngine(exec.NewTable())
	e.limits.Time, e.limits.Steps = 20*time.Millisecond, math.MaxInt
	const many = "local s, t = (' '):rep(2^22) .. 1, {} for i = 1, 7000 do t[i] = s end "
	for _, source := range []string{
		"while true do redis.pcall('set', KEYS[1], 1) end",
		"pcall(string.find, ('x'):rep(999), '.-.-.-.-.-y')",
		"('x'):rep(2^22):find(('x'):rep(2^21) .. 'y', 1, true)",
		"table.insert({1}, -2^31, 1)",
		"local t = {} for i = 1, 2^14 do t[i] = 1 end for i = 1, 2^14 do t[i] = nil end for i = 1, 9 do t = {t, t, t, t} end cmsgpack.pack(t)",
		many + "bit.bor(unpack(t))",
		many + "math.max(unpack(t))",
		many + "s = s .. 2 for i = 1, 7000, 2 do t[i] = s end table.sort(t)",
		"local e, t = {err = ('\\n'):rep(2^22)}, {} for i = 1, 7000 do t[i] = e end return t",
	} {
		if v, got := evaluate(e, source); got != "ERR the script needs more than 20ms; nothing was written" || v.Exists() {
			t.Errorf("%s: %s", source, got)
		}
	}
}

// A script runs again when its write has lost. Even addresses, and the order that depends on them, are then the same.
func TestRunsAreDeterministic(t *testing.T) {
	const source = "local t, s = {}, math.random() .. tostring(pcall) for i = 1, 50 do t[{}] = i end " +
		"for k, v in pairs(t) do s = s .. tostring(k) .. v end return s"
	_, want := evaluate(NewEngine(exec.NewTable()), source)
	if !strings.Contains(want, "table: 0x") {
		t.Fatal(want)
	}
	e := NewEngine(exec.NewTable())
	for _, earlier := range []string{"math.randomseed(7)", "local t = {} for i = 1, 9999 do t[i] = {i} end", "error('x')", "return ('x'):rep(2^30)"} {
		evaluate(e, earlier)
		if _, got := evaluate(e, source); got != want {
			t.Errorf("after %s\ngot  %s\nwant %s", earlier, got, want)
		}
	}
}

func TestNoInterpreterBeforeTheFirstScript(t *testing.T) {
	commands := exec.NewTable()
	if n := testing.AllocsPerRun(1, func() { NewEngine(commands) }); n > 20 {
		t.Errorf("a new engine makes %v allocations", n)
	}
}

func TestScriptsWaitForTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := NewEngine(exec.NewTable())
		evaluate(e, "return 'done'")
		for range cap(e.turns) {
			e.takeTurn()
		}
		if _, got := evaluate(e, "return 'done'"); got != errBusy {
			t.Errorf("without a turn: %s", got)
		}
		time.AfterFunc(maxWait/2, e.endTurn)
		if _, got := evaluate(e, "return 'done'"); got != "done" {
			t.Errorf("with a turn: %s", got)
		}
	})
}

func TestTransactionWithoutATurnChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, key := NewEngine(exec.NewTable()), []byte("k")
		s, _ := e.Load([]byte("return 1"))
		incr, _ := e.commands["incr"].Parse([][]byte{[]byte("incr"), key})
		for range cap(e.turns) {
			e.takeTurn()
		}
		both := exec.Transaction([]exec.Command{incr, s.Command(Call{Keys: [][]byte{key}}), incr}, nil)
		if v, reply := both.Apply(clientop.GuardedValue{}, exec.Env{MaxBytes: 100}); v.Exists() || string(reply.Data) != errBusy {
			t.Errorf("the value is %q, and the reply %+v", v.Data, reply)
		}
	})
}

func TestScriptsAreIsolated(t *testing.T) {
	e := NewEngine(exec.NewTable())
	for name := range strings.FieldsSeq("os io debug package coroutine load loadstring loadfile dofile require module print " +
		"collectgarbage gcinfo getfenv setfenv newproxy _G") {
		if _, got := evaluate(e, "return "+name); !strings.Contains(got, "nonexistent global variable") {
			t.Errorf("%s: %s", name, got)
		}
	}
	const source = "local before = ('a'):upper() .. cjson.encode(1/3) .. type(string.dump) " +
		"cjson.encode_number_precision(2) getmetatable('').__index = nil return before"
	for range 2 {
		if _, got := evaluate(e, source); got != "A0.33333333333333nil" {
			t.Error(got)
		}
	}
	if _, got := evaluate(e, "\x1bLuaQ"); !strings.HasPrefix(got, "ERR Error compiling script") {
		t.Error(got)
	}
	if _, got := evaluate(e, "#!lua flags=no-writes\n\nredis.call('del', KEYS[1])"); !strings.Contains(got, "read-only") || !strings.HasSuffix(got, ":3.") {
		t.Error(got)
	}
}

func TestCacheKeepsWhatWasUsedLast(t *testing.T) {
	for _, tt := range []struct{ scripts, padding int }{{maxScripts, 0}, {maxCachedBytes / 60_000, 60_000}} {
		e := NewEngine(exec.NewTable())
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

func BenchmarkScripts(b *testing.B) {
	for name, source := range map[string]string{
		"release": "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0",
		"bucket": `local state = redis.call('hmget', KEYS[1], 'tokens', 'at')
			local now, tokens = 1700000000.25, tonumber(state[1]) or 10
			tokens = math.min(10, tokens + (now - (tonumber(state[2]) or now)) * 5) - 1
			redis.call('hset', KEYS[1], 'tokens', tokens, 'at', now)
			redis.call('pexpire', KEYS[1], 2000)
			return {tostring(tokens >= 0), tostring(tokens)}`,
		"json": `local v = cjson.decode('{"user":"ann","roles":["a","b"],"visits":7}') v.visits = v.visits + 1
			return redis.call('set', KEYS[1], cjson.encode(v))`,
		"loop": "local t, sum = {}, 0 for i = 1, 1000 do t[i] = i % 7 end for _, v in ipairs(t) do sum = sum + v end return sum",
	} {
		b.Run(name, func(b *testing.B) {
			e := NewEngine(exec.NewTable())
			b.ReportAllocs()
			for b.Loop() {
				evaluate(e, source)
			}
		})
	}
}
