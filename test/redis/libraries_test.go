package redis

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/bsm/redislock"
)

// TestLibraries runs each program in the folder libraries.
func TestLibraries(t *testing.T) {
	for _, p := range []clientProgram{
		{path: "libraries/python.py"},
		{path: "libraries/Libraries.java"},
		{path: "libraries/php.php"},
		{path: "libraries/node.js"},
	} {
		t.Run(filepath.Base(p.path), p.compare)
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
func TestLockOfSeveralKeys(t *testing.T) { compareWithRedis(t, nil, useRedisLock) }

func useRedisLock(t *testing.T, addrs []string) {
	ctx, nodes := t.Context(), connectAll(t, addrs)
	locks := redislock.New(nodes[0])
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

	results := together(12, func(i int) error {
		_, err := redislock.New(nodes[i%len(nodes)]).ObtainMulti(ctx, []string{fmt.Sprint("own", i), "shared"}, time.Hour, nil)
		return err
	})
	if results[nil] != 1 || results[redislock.ErrNotObtained] != 11 {
		t.Errorf("concurrent locks with a shared key end with %v; want one holder", results)
	}
}
