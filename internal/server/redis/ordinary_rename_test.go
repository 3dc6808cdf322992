package redis_test

import (
	"errors"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func TestRenameKeepsConcurrentChanges(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		const changes = 300
		nodes := testnode.StartCluster(t, 3, testnode.Config(3, ordinaryKeys))
		for _, kind := range []struct {
			key    string
			change func(i int) []string
			count  func(key string) []string
		}{
			{"counter", func(int) []string { return []string{"INCR", "counter"} }, func(key string) []string { return []string{"INCRBY", key, "0"} }},
			{"hash", func(int) []string { return []string{"HINCRBY", "hash", "n", "1"} }, func(key string) []string { return []string{"HINCRBY", key, "n", "0"} }},
			{"set", func(i int) []string { return []string{"SADD", "set", strconv.Itoa(i)} }, func(key string) []string { return []string{"SCARD", key} }},
		} {
			writer, job := connect(t, nodes[0].Addr()), connect(t, nodes[1].Addr())
			done := make(chan struct{})
			var writing sync.WaitGroup
			writing.Go(func() {
				defer close(done)
				for i := range changes {
					writer.do(kind.change(i)...)
				}
			})
			names := []string{kind.key}
			for running := true; running; {
				select {
				case <-done:
					running = false
				default:
				}
				if name := kind.key + strconv.Itoa(len(names)); job.do("RENAME", kind.key, name) == "+OK" {
					names = append(names, name)
				}
			}
			writing.Wait()
			total := 0
			for _, name := range names {
				n, _ := strconv.Atoi(job.do(kind.count(name)...)[1:])
				total += n
			}
			if total != changes {
				t.Errorf("after %d renames, the copies of the %s have %d changes; want %d", len(names)-1, kind.key, total, changes)
			}
		}
	})
}

func TestRenameKeepsSiblings(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n, ctx := testnode.StartAlone(t, ordinaryKeys), t.Context()
		c := connect(t, n.Addr())
		_, first := n.Put(ctx, "old", []byte("earlier"), nil)
		_, second := n.Put(ctx, "old", []byte("later"), nil)
		if err := errors.Join(first, second); err != nil {
			t.Fatal(err)
		}
		c.do("INCR", "new")
		for _, names := range [][2]string{{"old", "new"}, {"new", "old"}} {
			c.want("+OK", "RENAME", names[0], names[1])
			c.want("nil", "GET", names[0])
			c.want(`"later"`, "GET", names[1])
			found, err := n.Get(ctx, names[1])
			if err != nil {
				t.Fatal(err)
			}
			var values []string
			for _, v := range found.Values {
				values = append(values, string(v.Data))
			}
			if slices.Sort(values); !slices.Equal(values, []string{"earlier", "later"}) {
				t.Errorf("%s has %q", names[1], values)
			}
		}
	})
}
