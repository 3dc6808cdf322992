//go:build !js

package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/increments"
)

// The command "add" stands for the guarded increment of HTTP, gRPC and Go, which runs in the same queues as the commands of Redis.
// It adds 1. With "xx" the key must exist, and "px" is followed by a TTL.

// guardedAddition returns the command "add" with its options, as a node makes it at a time since the Unix epoch.
func guardedAddition(key []byte, options []string, wall time.Duration) exec.Command {
	var w clientop.GuardedWrite
	if slices.Contains(options, "xx") {
		w.If = clientop.IfExists
	}
	if slices.Contains(options, "px") {
		w.Value.TTL = milliseconds(options[1])
		w.Value.Expires = int64(wall + w.Value.TTL)
	}
	q := &clientop.Request{Key: kvstore.NewKey(key), Guarded: &clientop.Guarded{Write: w}, Increment: &clientop.Increment{Amount: 1}}
	return increments.NewAddition(q).Command()
}

// add executes the command "add" in the model.
func (m *redisModel) add(options []string, sent time.Duration) string {
	if m.kind == redisMissing && slices.Contains(options, "xx") {
		return redisNull
	}
	sum := m.onString("incr", nil, sent)
	if sum == "ERR" || sum == redisWrongType {
		return redisNull
	}
	if slices.Contains(options, "px") {
		m.execute("pexpire", options[1:], sent)
	}
	return sum
}
