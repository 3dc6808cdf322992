package schedule

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
)

const (
	timeout = time.Second
	// trip is the time from a request to its result.
	trip = 10 * time.Millisecond
)

func newRandom() *rand.Rand { return rand.New(rand.NewPCG(1, 2)) }

func parse(command string) exec.Command {
	args := bytes.Fields([]byte(command))
	c, _ := exec.NewTable()[string(args[0])].Parse(args)
	return c
}

func show(r exec.Reply) string {
	switch r.Kind {
	case exec.KindInteger:
		return fmt.Sprint(r.Number)
	case exec.KindArray:
		return show(r.Items[0]) + "@" + show(r.Items[1])
	default:
		return cmp.Or(string(r.Data), "nil")
	}
}
