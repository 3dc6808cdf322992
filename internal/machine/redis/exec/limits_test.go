package exec

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// additions has the command that adds to each kind of collection, with the format of one entry.
func additions() map[string]string {
	return map[string]string{"hset": " %s v", "sadd": " %s", "zadd": " -1.2345678901234567e-100 %s"}
}

func padded(number, bytes int) string {
	digits := fmt.Sprint(number)
	return strings.Repeat("0", bytes-len(digits)) + digits
}

// filled returns a collection with a number of entries, whose names have a number of bytes.
func filled(t testing.TB, command string, entries, nameBytes int) clientop.GuardedValue {
	t.Helper()
	var b strings.Builder
	format := additions()[command]
	for i := range entries {
		fmt.Fprintf(&b, format, padded(i, nameBytes))
	}
	v, r := apply(t, clientop.GuardedValue{}, command+" k"+b.String())
	if r.Number != int64(entries) {
		t.Fatalf("%s of %d entries: %s", command, entries, show(r))
	}
	return v
}

func TestLimitsOfCollections(t *testing.T) {
	long.Only(t)
	table := NewTable()
	for command, entry := range additions() {
		for _, tt := range []struct {
			env                Env
			entries, nameBytes int // at the limit
			want               string
		}{
			{guardedEnv(), clientop.MaxGuardedEntries, 6, "at most 100000 members"},
			{guardedEnv(), 16, 1<<20 - 12, "at most 16 MiB"},
		} {
			full := filled(t, command, tt.entries, tt.nameBytes)
			v, r := parse(t, table, command+" k"+fmt.Sprintf(entry, strings.Repeat("x", 200))).Apply(full, tt.env)
			if r.Kind != KindError || !strings.Contains(show(r), tt.want) || len(v.Data) != len(full.Data) {
				t.Errorf("%s after %d entries returns %s; want %q", command, tt.entries, show(r), tt.want)
			}
			existing := fmt.Sprintf(entry, padded(0, tt.nameBytes))
			if _, r := parse(t, table, command+" k"+existing).Apply(full, tt.env); show(r) != "0" {
				t.Errorf("%s of one of %d entries returns %s", command, tt.entries, show(r))
			}
		}
	}
}

func TestCollectionDoesNotRaiseTheLimitOfAString(t *testing.T) {
	hash := filled(t, "hset", 2, 1<<20)
	if _, r := apply(t, hash, "set k "+strings.Repeat("v", 1<<20+1)); !strings.Contains(show(r), "MaxValueBytes") {
		t.Errorf("SET returns %s", show(r))
	}
}

func TestRepliesHaveSpaceForTheLargestCollection(t *testing.T) {
	long.Only(t)
	const nameBytes = clientop.MaxGuardedBytes/clientop.MaxGuardedEntries - 10
	for command, reads := range map[string][]string{
		"hset": {"hgetall k", "hscan k 0", "hscan k 0 match *0*" + strings.Repeat("?", 60)},
		"sadd": {"smembers k"},
		"zadd": {"zrange k 0 -1 withscores", "zscan k 0"},
	} {
		largest := filled(t, command, clientop.MaxGuardedEntries, nameBytes)
		for _, read := range reads {
			if _, r := apply(t, largest, read); r.Size() < clientop.MaxGuardedBytes {
				t.Errorf("%s returns %.100s", read, show(r))
			}
		}
	}
}

func TestLimitsOfTransactions(t *testing.T) {
	const small, large = SmallValuesBytes / 2, clientop.MaxGuardedBytes
	for _, tt := range []struct {
		env   Env
		sizes []int
		want  bool
	}{
		{guardedEnv(), []int{large, large, large}, true},
		{guardedEnv(), []int{1, large, large, large}, false},
		{Env{Divisible: true}, []int{small, large, small, large}, true},
		{Env{Divisible: true}, []int{1, small, large, small, large}, false},
		{Env{Recording: new(Recording)}, []int{small, small}, true},
		{Env{Recording: new(Recording)}, []int{small, small, 1}, false},
	} {
		var tally Tally
		for _, size := range tt.sizes {
			tally.Add(size)
		}
		if got := tt.env.Allows(tally); got != tt.want {
			t.Errorf("guarded %v: Allows(%v) is %v", tt.env.isGuarded(), tt.sizes, got)
		}
	}
}

func TestTransactionCopiesALimitedAmount(t *testing.T) {
	largest := clientop.GuardedValue{Type: types.Value, Version: 1, Data: make([]byte, clientop.MaxGuardedBytes)}
	write := parse(t, NewTable(), "expire k 100") // it counts like any write, and is quick
	const most = maxCopiedBytes / clientop.MaxGuardedBytes
	for writes, wantsAbort := range map[int]bool{most: false, most + 1: true} {
		v, r := Transaction(slices.Repeat([]Command{write}, writes), nil).Apply(largest, guardedEnv())
		if r.Aborts != wantsAbort || Same(largest, v) != wantsAbort {
			t.Errorf("%d writes return %.100s", writes, show(r))
		}
	}
}

func BenchmarkOneEntry(b *testing.B) {
	for _, entries := range []int{100, 9000, clientop.MaxGuardedEntries} {
		name := fmt.Sprintf("%010d", entries/2)
		for _, tt := range []struct{ fill, command string }{
			{"hset", "hget k " + name}, {"hset", "hset k " + name + " w"}, {"zadd", "zscore k " + name}, {"zadd", "zadd k 1 " + name},
		} {
			b.Run(fmt.Sprint(strings.Fields(tt.command)[0], "/", entries), func(b *testing.B) {
				v, c, env := filled(b, tt.fill, entries, len(name)), parse(b, NewTable(), tt.command), guardedEnv()
				for b.Loop() {
					c.Apply(v, env)
				}
			})
		}
	}
}
