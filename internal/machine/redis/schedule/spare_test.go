package schedule

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

func TestJobsReuseOnlyBuffersThatNoReplyHas(t *testing.T) {
	var (
		spares  spareValues
		v       clientop.GuardedValue
		buffers []*byte
	)
	table := exec.NewTable()
	run := func(args ...string) *Job {
		var words [][]byte
		for _, arg := range args {
			words = append(words, []byte(arg))
		}
		c, _ := table[args[0]].Parse(words)
		j := &Job{Command: c, Quick: true}
		if v = spares.apply(j, v, exec.Env{MaxBytes: 1 << 20}); !slices.Contains(buffers, &v.Data[0]) {
			buffers = append(buffers, &v.Data[0])
		}
		return j
	}
	run("hset", "h", "padding", strings.Repeat("p", 100_000))
	first := run("hget", "h", "padding")
	buffers = nil
	for i := range 20 {
		value := strconv.Itoa(i)
		run("hset", "h", "a", value)
		run("hset", "h", "b", value)
		run("hdel", "h", "b")
	}
	if len(buffers) != 2 {
		t.Errorf("the writes have used %d buffers", len(buffers))
	}
	last := run("hget", "h", "a")
	for range 3 {
		run("hset", "h", "a", "other")
	}
	if string(last.reply.Data) != "19" || strings.Count(string(first.reply.Data), "p") != 100_000 {
		t.Errorf("a later write has changed a reply; the last one is %q", last.reply.Data)
	}
}
