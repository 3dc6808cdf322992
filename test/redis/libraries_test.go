package redis

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/bsm/redislock"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/test/internal/proxy"
)

// TestLibraries runs each program in the folder libraries against all nodes of a cluster of its own. Libraries hide errors, so
// dynamo status must then show exactly the refusals that the manual lists.
func TestLibraries(t *testing.T) {
	for name, test := range map[string]struct{ command, refused []string }{
		"python.py":      {[]string{"python3"}, nil},
		"node.js":        {[]string{"node"}, []string{"PUBSUB in database 0: the command does not exist here"}},
		"Libraries.java": {[]string{"java", "-XX:TieredStopAtLevel=1", "-cp", os.Getenv("REDIS_CLIENTS") + "/java/*"}, nil},
		"php.php":        {[]string{"php"}, []string{"FLUSHDB in database 1: databases 0 and 1 cannot be flushed"}},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := startNodes(t, proxy.New(t, nil), "eu")
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			args := slices.Concat(test.command[1:], []string{"libraries/" + name}, nodes.Addrs())
			run(t, exec.CommandContext(ctx, test.command[0], args...), clientEnvironment(t)...)
			eventually.Reaches(t, "the status has the refusals of all nodes", func() []string { return refusalsInStatus(t, nodes[0].Addr) },
				func(shown []string) bool { return slices.Equal(shown, test.refused) })
		})
	}
}

func refusalsInStatus(t *testing.T, addr string) (shown []string) {
	status := run(t, exec.CommandContext(t.Context(), program, "status", "--addr", addr))
	note := regexp.MustCompile(`the Redis command (.+) was refused .* for 127\.[\d.:]+ (in database [^;]+)`)
	for _, m := range note.FindAllStringSubmatch(status, -1) {
		shown = append(shown, m[1]+" "+m[2])
	}
	slices.Sort(shown)
	return shown
}

// TestLockOfSeveralKeys uses bsm/redislock, which takes all keys of a lock in one script.
func TestLockOfSeveralKeys(t *testing.T) {
	ctx, locks := t.Context(), redislock.New(connect(t, "tcp", startCluster(t), 1))
	mine, err := locks.ObtainMulti(ctx, []string{"a", "b"}, time.Hour, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := locks.ObtainMulti(ctx, []string{"c", "b"}, time.Hour, nil); !errors.Is(err, redislock.ErrNotObtained) {
		t.Errorf("a second lock of b: %v", err)
	}
	if err := errors.Join(mine.Refresh(ctx, time.Hour, nil), mine.Release(ctx)); err != nil {
		t.Error(err)
	}
	if _, err := locks.ObtainMulti(ctx, []string{"c", "b"}, time.Hour, nil); err != nil {
		t.Errorf("after the release: %v", err)
	}
}
