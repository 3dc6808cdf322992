package exec

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// The files in server/redis/testdata compare the replies with those of Redis.

// guardedEnv returns the environment for guarded keys at a node with the default settings.
func guardedEnv() Env {
	return Env{Now: 1e18, MaxBytes: id.DefaultMaxValueBytes, Random: rand.New(rand.NewPCG(1, 2))}
}

func parse(t testing.TB, table Table, command string) Command {
	t.Helper()
	args := bytes.Fields([]byte(command))
	c, line := table[string(args[0])].Parse(args)
	if line != "" {
		t.Fatal(line)
	}
	return c
}

func apply(t testing.TB, v clientop.GuardedValue, command string) (clientop.GuardedValue, Reply) {
	t.Helper()
	return parse(t, NewTable(), command).Apply(v, guardedEnv())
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

func TestNewFormsWaitForTheAgreement(t *testing.T) {
	for _, tt := range []struct {
		env       Env
		data      string
		fromRedis bool
	}{
		{Env{Agreed: 22, Database: 1}, "\x01\x01a\x011\x01b\x012", false},
		{Env{Agreed: 23, Database: 1}, "\x03\x01b\x012\x01a\x011", true},
		{Env{Agreed: 23, Database: 2}, "\x03\x01b\x012\x01a\x011", false},
	} {
		if v, _ := parse(t, NewTable(), "hset k b 2 a 1").Apply(clientop.GuardedValue{}, tt.env); string(v.Data) != tt.data || v.FromRedis != tt.fromRedis {
			t.Errorf("with format %d, database %d stores %+v", tt.env.Agreed, tt.env.Database, v)
		}
	}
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

func TestCommandsReportAValueThatIsCutOff(t *testing.T) {
	for fill, commands := range map[string]string{
		"hset k a 1 b 2": "hget k b,hlen k,hgetall k,hset k a 2,hdel k a",
		"zadd k 1 a 2 b": "zscore k b,zcard k,zadd k 3 c",
	} {
		v, _ := apply(t, clientop.GuardedValue{}, fill)
		v.Data = v.Data[:len(v.Data)-1]
		for command := range strings.SplitSeq(commands, ",") {
			if _, r := apply(t, v, command); !strings.Contains(show(r), "is damaged") {
				t.Errorf("%s returns %s", command, show(r))
			}
		}
	}
}
