package lua

import (
	"encoding/json"
	"errors"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

// runWithinLimits fails the test if the interpreter crashes, or overruns its limits. finished is false if a limit has ended the run.
func runWithinLimits(t *testing.T, code *Code, args ...string) (result string, finished bool) {
	t.Helper()
	const grace = 5 * time.Second // for a busy machine
	limits, began := Limits{Steps: 10_000, Time: 100 * time.Millisecond, Bytes: 256 << 10}, time.Now()
	result, err := run(code, limits, args...)
	if errors.Is(err, errCrashed) {
		t.Fatal(err)
	}
	if took := time.Since(began); took > limits.Time+grace || len(result) > 2*limits.Bytes {
		t.Fatalf("the run took %v, and its result has %d bytes", took, len(result))
	}
	return result, err == nil
}

// FuzzParser also runs the valid programs, twice, and expects the same result.
func FuzzParser(f *testing.F) {
	for _, e := range readExamples(f) {
		f.Add(e.source)
	}
	f.Fuzz(func(t *testing.T, source string) {
		code, err := Compile(source[:min(len(source), 64<<10)])
		if errors.Is(err, errCrashed) {
			t.Fatal(err)
		}
		if err != nil {
			return
		}
		first, firstFinished := runWithinLimits(t, code)
		second, secondFinished := runWithinLimits(t, code)
		if firstFinished && secondFinished && first != second {
			t.Errorf("the results are %q and %q", first, second)
		}
	})
}

// FuzzPatterns expects that the functions for patterns agree with each other.
func FuzzPatterns(f *testing.F) {
	code := mustCompile(f, `local subject, pattern, template = ...
		pcall(string.find, subject, pattern, -3)
		pcall(string.gsub, subject, pattern, template)
		local valid, same, count = pcall(string.gsub, subject, pattern, function() end)
		if not valid then return end
		assert(same == subject and subject:gsub(pattern, '%0') == subject, 'gsub has changed the subject')
		assert((subject:match(pattern) ~= nil) == (count > 0), 'match and gsub disagree')
		if pattern:sub(1, 1) == '^' then return end
		for _ in subject:gmatch(pattern) do count = count - 1 end
		assert(count == 0, 'gmatch and gsub disagree')`)
	for _, pattern := range []string{"", "(%w+)=(%w*)", "^%s*(.-)%s*$", "%b()", "%f[%a]()", "(.)%1", "[^]a-c%d-]?", "key:(", ".-.-.-y", "[%"} {
		f.Add(" key:12=aab, B=(a(b))\x00", pattern, "<%1%%%0>")
	}
	f.Fuzz(func(t *testing.T, subject, pattern, template string) {
		if complaint, _ := runWithinLimits(t, code, subject, pattern, template); complaint != "" {
			t.Error(complaint)
		}
	})
}

// FuzzJSON expects that decoding and encoding keeps what encoding/json reads from a text.
func FuzzJSON(f *testing.F) {
	code := mustCompile(f, `local text = ...
		assert(cjson.decode(cjson.encode(text)) == text, 'a string has changed')
		cjson.decode_invalid_numbers(#text % 2 == 0)
		local valid, result = pcall(function() return cjson.encode(cjson.decode(text)) end)
		return valid and result or ''`)
	for _, text := range []string{`{"a":[1,-2.5e3,null,true],"":{}}`, `"\ud83d\ude00\u0000\/é"`, `[[],[[false]]]`, `[0x1p4,+1,nan,-inf]`, `{"a" 1`, `"\ud83d`} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		result, _ := runWithinLimits(t, code, text)
		if result == "" {
			return
		}
		if !json.Valid([]byte(result)) {
			t.Fatalf("the result is %q", result)
		}
		var want, got any
		isStandard := utf8.ValidString(text) && json.Unmarshal([]byte(text), &want) == nil
		if isStandard && (json.Unmarshal([]byte(result), &got) != nil || !reflect.DeepEqual(got, withLosses(want))) {
			t.Errorf("the result is %q", result)
		}
	})
}

// withLosses changes a decoded value as cjson does: numbers keep 14 digits, and empty arrays become objects.
func withLosses(v any) any {
	switch v := v.(type) {
	case float64:
		rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'g', 14, 64), 64)
		return rounded
	case []any:
		if len(v) == 0 {
			return map[string]any{}
		}
		for i := range v {
			v[i] = withLosses(v[i])
		}
	case map[string]any:
		for key := range v {
			v[key] = withLosses(v[key])
		}
	}
	return v
}

// FuzzMessagePack expects that unpack_one reads what unpack reads, and that the values survive another round trip.
func FuzzMessagePack(f *testing.F) {
	code := mustCompile(f, `local data = ...
		local function collect(...) return {n = select('#', ...), ...} end
		local function same(a, b, depth)
			if type(a) ~= 'table' then return a == b or a ~= a and b ~= b end
			if depth > 16 then return true end
			for key, value in pairs(a) do
				if type(key) ~= 'table' and not same(value, b[key], depth + 1) then return depth == 16 end
			end
			return true
		end
		local all, offset = collect(pcall(cmsgpack.unpack, data)), 0
		if not all[1] or all.n > 1000 then return end
		for i = 2, all.n do
			local value
			offset, value = cmsgpack.unpack_one(data, offset)
			assert(same(all[i], value, 1), 'unpack_one and unpack disagree')
			assert(same(value, cmsgpack.unpack(cmsgpack.pack(value)), 1), 'a value has changed')
		end
		assert(offset == -1 or data == '', 'unpack_one has not reached the end')`)
	const valid = "\x93\x01\xc0\xa1a\x82\xa1k\xcb\x3f\xb9\x99\x99\x99\x99\x99\x9a\xc3\xdc\x00\x01\xd1\xff\x00\xcf\x01\x02\x03\x04\x05\x06\x07\x08\xca\x3f\x00\x00\x00"
	for _, data := range []string{"", valid, "\xdd\xff\xff\xff\xff", "\xdf\xff\xff\xff\xff\x01", "\xdb\xff\xff\xff\xff", strings.Repeat("\x91", 20) + "\x01"} {
		f.Add(data)
	}
	random := rand.New(rand.NewPCG(1, 0))
	for range 500 {
		data := []byte(valid)
		for range 1 + random.IntN(3) {
			data[random.IntN(len(data))] = byte(random.Uint32())
		}
		f.Add(string(data[:len(data)-random.IntN(6)]))
	}
	f.Fuzz(func(t *testing.T, data string) {
		if complaint, _ := runWithinLimits(t, code, data); complaint != "" {
			t.Errorf("%q: %s", data, complaint)
		}
	})
}
