package onekey

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// The files in ../testdata compare the replies with those of Redis.

func apply(t *testing.T, v clientop.GuardedValue, command string) (clientop.GuardedValue, Reply) {
	t.Helper()
	var args [][]byte
	for word := range strings.FieldsSeq(command) {
		args = append(args, []byte(word))
	}
	c, line := NewTable()[string(args[0])].Parse(args)
	if line != "" {
		t.Fatal(line)
	}
	return c.Apply(v, Env{Now: 1e18, MaxBytes: clientop.MaxGuardedBytes, Random: rand.New(rand.NewPCG(1, 2))})
}

// Disks and backups have this format.
func TestStoredFormat(t *testing.T) {
	for command, want := range map[string]string{"hset k b 22 a 1": "\x01\x01a\x011\x01b\x0222", "sadd k b a": "\x01\x01a\x00\x01b\x00"} {
		if v, _ := apply(t, clientop.GuardedValue{}, command); string(v.Data) != want {
			t.Errorf("%s stores %q; want %q", command, v.Data, want)
		}
	}
	if _, r := apply(t, clientop.GuardedValue{Type: types.Set, Data: []byte{2}}, "sadd k a"); string(r.Data) != errUnreadable {
		t.Errorf("another format: %+v", r)
	}
}

func FuzzDecodeFields(f *testing.F) {
	for _, seed := range []string{"", "\x01", "\x01\x01a\x011\x01b\x00", "\x01\x01b\x00\x01a\x00", "\x01\x05a", "\x01\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		decoded, valid := decodeFields(b)
		if again, _ := decodeFields(decoded.with().encode()); valid && !cmp.Equal(decoded, again) {
			t.Errorf("%q becomes %q, and then %q", b, decoded, again)
		}
	})
}

// A command needs a write if and only if it changes the key, or stores a value again.
func TestWhichCommandsWrite(t *testing.T) {
	text := clientop.GuardedValue{Type: types.Value, Data: []byte("1"), Version: 7}
	set, _ := apply(t, clientop.GuardedValue{}, "sadd k a")
	set.Version = 7
	for _, tt := range []struct {
		before   clientop.GuardedValue
		commands string
		writes   bool
	}{
		{text, "set k 1,incrby k 0,expire k 5,del k,getex k ex 5", true},
		{text, "set k 2 nx,persist k,expire k 5 xx,getex k persist,incrby k x,sadd k a,get k", false},
		{set, "sadd k a,srem k b,spop k 0,incr k", false},
		{clientop.GuardedValue{}, "del k,set k 1 xx,expire k 5,hdel k a,spop k", false},
		{clientop.GuardedValue{}, "set k 1 nx exat 5", true}, // so that the clock is checked
	} {
		for command := range strings.SplitSeq(tt.commands, ",") {
			if v, _ := apply(t, tt.before, command); Same(tt.before, v) == tt.writes {
				t.Errorf("%s turns %+v into %+v", command, tt.before, v)
			}
		}
	}
}

func TestNumberOfFieldsIsLimited(t *testing.T) {
	var members strings.Builder
	for i := range types.MaxFields {
		members.WriteString(" " + strconv.Itoa(i))
	}
	full, r := apply(t, clientop.GuardedValue{}, "sadd k"+members.String())
	if r.Number != types.MaxFields {
		t.Fatalf("%+v", r)
	}
	if v, r := apply(t, full, "sadd k more"); r.Kind != KindError || !cmp.Equal(v, full) {
		t.Errorf("a further member: %+v", r)
	}
}
