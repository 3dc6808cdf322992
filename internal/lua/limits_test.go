package lua

import (
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

var small = Limits{Steps: 5_000_000, Time: time.Hour, Bytes: 1 << 20}

// defineBig gives a source a function that returns a new string of 64 KiB each time.
const defineBig = "local n, t = 0, {} local function big() n = n + 1 return ('x'):rep(2^16) .. n end "

func TestMemoryCountsWhereverItIs(t *testing.T) {
	race.Skip(t)
	for _, source := range []string{
		"local function f() return big() .. f() end f()",
		"local function f(...) return f(big(), ...) end f()",
		"local function f(...) f(1, ...) end f()",
		"for i = 1, 99 do t[big()] = true end",
		"for i = 1, 99 do t[i] = big():gmatch('x') end",
		"for i = 1, 99 do t = setmetatable({big()}, t) end",
		"for i = 1, 99 do getmetatable('')[i] = big() end",
		"setmetatable(t, {__mode = 'kv'}) for i = 1, 99 do t[i] = big() end",
		"local s = big() .. 'y' local function f() s:gsub('y', f) end f()",
		"cjson.decode('[' .. ('{},'):rep(2^16) .. '1]')",
		"for i = 1, 9999 do t[i] = cjson.new() end",
		"cmsgpack.unpack('\\221\\0\\1\\0\\0' .. ('\\144'):rep(2^16))",
		"for i = 1, 99 do t[i] = cmsgpack.unpack(cmsgpack.pack(big())) end",
		"for i = 1, 15 do t = {t, t, t, t} end cmsgpack.pack(t)",
		"local s = big() for i = 1, 99 do t[i] = s end cmsgpack.pack(t)",
	} {
		check(t, small, defineBig+source, "the script allocates more than 1 MiB")
	}
}

func TestMemoryThatDoesNotCount(t *testing.T) {
	race.Skip(t)
	for _, source := range []string{
		"for i = 1, 99 do t[i] = ('x'):rep(2^16) end",
		"for i = 1, 99 do t[i] = big():sub(-9) end",
		"for i = 1, 99 do pcall(table.concat, {big(), {}}) end",
		"for i = 1, 99 do pcall(cmsgpack.unpack, cmsgpack.pack(big()) .. '\\193') end",
		"setmetatable(t, {__mode = 'v'}) for i = 1, 20 do t[-i] = {('x'):rep(2^15)} end cmsgpack.unpack(cmsgpack.pack(t))",
		"for i = 1, 99 do local key = big() t[key] = true t[key] = nil end",
		"setmetatable(t, {__mode = 'v'}) t.kept = big for i = 1, 99 do t[i] = {big()} end assert(t.kept and not t[1])",
		"setmetatable(t, {__mode = 'k'}) t[big] = {} for i = 1, 99 do t[{}] = big() end assert(t[big])",
		"for i = 1, 99 do t[{}] = i end for key in pairs(t) do t[key] = nil big() end assert(n == 99)",
	} {
		check(t, small, defineBig+source+" return 'done'", "done")
	}
}

// What the census does not count must be garbage for Go too.
func TestUncountedMemoryIsFreed(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for _, source := range []string{
		"for i = 1, 200 do t[i] = {('x'):rep(2^16), big():sub(-9), big():match('x')} end",
		"for i = 1, 200 do t[i] = {[big()] = nil} end",
		"local function f(d) if d > 0 then f(d - 1) else local s = big(); (function() return s end)() end end for d = 600, 1, -3 do f(d) end",
	} {
		code, before := mustCompile(t, defineBig+source+" return t"), heap()
		err := environment.Run(small, nil, func(s *State) {
			s.Keep(s.Call(s.NewFunction(code)))
			if kept := heap() - before; kept > 3*int64(small.Bytes) {
				t.Errorf("%s keeps %d bytes", source, kept)
			}
		})
		if err != nil {
			t.Errorf("%s: %v", source, err)
		}
	}
}

// Many keys can collide in a larger table although they do not in the present one.
func TestTimeEndsWhileATableGrows(t *testing.T) {
	err := environment.Run(roomy, nil, func(s *State) {
		table := s.NewTable(0, 1)
		s.SetField(table, "a", Number(1))
		s.timeIsUp.Store(true)
		s.SetField(table, "b", Number(2))
	})
	if err == nil {
		t.Error("the table has grown without a look at the time")
	}
}

func TestDeepPrograms(t *testing.T) {
	nested := strings.Repeat("0 + (", 90) + "1 + f(n - 1)" + strings.Repeat(")", 90)
	for source, want := range map[string]string{
		"local function f(n) if n == 0 then return 0 end return " + nested + " end return f(16000)": "16000",
		"local function f(n) if n == 0 then return 'done' end return f(n - 1) end return f(1e5)":    "done",
		"local t for i = 1, 1e5 do t = {t} end return #t":                                           "1",
		"local a = 1 return a" + strings.Repeat("+a", 32_000):                                       "32001",
		"local t = {1} t.t = t return #t" + strings.Repeat(".t", 32_000):                            "1",
		"local a if a then" + strings.Repeat(" elseif a then", 4000) + " else return 1 end":         "1",
		"return #('x'):rep(1e5):match(('x?'):rep(1e5))":                                             "100000",
		"return " + strings.Repeat("{", 32_000):                                                     "user_script:1: chunk has too many syntax levels",
		"local a" + strings.Repeat(",a", 200):                                                       "user_script:1: main function has more than 200 local variables",
		"a" + strings.Repeat(",a", 300) + "=1":                                                      "user_script:1: main function has more than 200 variables in assignment",
	} {
		check(t, roomy, source, want)
	}
}
