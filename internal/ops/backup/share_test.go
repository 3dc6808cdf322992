package backup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func testNodes(said *[]string) *Nodes {
	return &Nodes{all: []*node{{addr: "a"}, {addr: "b"}}, say: func(line string) { *said = append(*said, line) }}
}

// TestShare checks that each job is done although a node fails, and that little is asked of this node.
func TestShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said []string
		var mu sync.Mutex
		done, failed := map[int]bool{}, 0
		jobs := make([]int, 1000)
		for i := range jobs {
			jobs[i] = i
		}
		err := share(t.Context(), testNodes(&said), 4, slices.Values(jobs), func(_ context.Context, addr string, job *int) error {
			time.Sleep(time.Second)
			mu.Lock()
			defer mu.Unlock()
			if addr == "b" {
				failed++
				return errors.New("b is down")
			}
			done[*job] = true
			return nil
		})
		if err != nil || len(done) != len(jobs) {
			t.Errorf("%d jobs are done, and the error is %v", len(done), err)
		}
		if failed > 200 || !slices.Equal(said, []string{"b is down; trying again"}) {
			t.Errorf("the node was asked %d times, and the user was told %q", failed, said)
		}
	})
}

// TestShareGivesUp checks when a command ends without success.
func TestShareGivesUp(t *testing.T) {
	for name, tt := range map[string]struct {
		err   error
		after time.Duration
	}{
		"nodes are down":   {errors.New("down"), patience},
		"unsupported":      {&answerError{code: "unsupported"}, 0},
		"no right":         {&answerError{code: "forbidden"}, 0},
		"removed user":     {&answerError{code: "unauthenticated"}, 0},
		"no space":         {&answerError{code: "storage_full"}, 0},
		"the disk is full": {&localError{errors.New("full")}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var said []string
			began := time.Now()
			err := share(t.Context(), testNodes(&said), 4, slices.Values([]int{1, 2, 3}), func(context.Context, string, *int) error { return tt.err })
			if took := time.Since(began); !errors.Is(err, tt.err) || took < tt.after || took > tt.after+2*lastPause {
				t.Errorf("%s: it ends after %v with %v", name, took, err)
			}
			if tt.after > 0 && !strings.HasPrefix(err.Error(), "nothing has succeeded for 2m") {
				t.Error(err)
			}
		})
	}
}
