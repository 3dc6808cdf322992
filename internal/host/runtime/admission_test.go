package runtime_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// foreground sends puts with this W from several callers for this length of time. It returns the
// duration of each put, sorted.
func foreground(t *testing.T, all []*member, w int, length time.Duration) []time.Duration {
	t.Helper()
	const callers, pause = 8, 2 * time.Millisecond
	took := make([][]time.Duration, callers)
	done := make(chan struct{})
	end := time.Now().Add(length)
	for c := range callers {
		go func() {
			defer func() { done <- struct{}{} }()
			for i := c; time.Now().Before(end); i += callers {
				began := time.Now()
				r := all[c%2].Do(t.Context(), &clientop.Request{
					Op: clientop.OpPut, Key: kvstore.NewKey(fmt.Appendf(nil, "foreground-%d", i%997)), Value: []byte("v"),
					Options: clientop.Options{Overwrite: true, W: w},
				}, 2*time.Second)
				if r.Outcome != clientop.Written {
					t.Errorf("put: %v", r.Code)
				}
				took[c] = append(took[c], time.Since(began))
				time.Sleep(pause)
			}
		}()
	}
	for range callers {
		<-done
	}
	sorted := slices.Concat(took...)
	slices.Sort(sorted)
	return sorted
}

func p99(sorted []time.Duration) time.Duration { return sorted[len(sorted)*99/100] }

// repair makes a node lose its keys, and measures puts while anti-entropy restores its keys. It
// returns the p99 without and with anti-entropy.
func repair(t *testing.T, admit bool, target time.Duration) (alone, beside time.Duration) {
	t.Helper()
	const keys, length = 8_000, 3 * time.Second / 2
	synctest.Test(t, func(t *testing.T) {
		network := newNetwork()
		all := members(t, network, func(o *runtime.Options) {
			o.Engine = busyEngine{o.Engine}
			o.Node.Admit, o.Node.Admission.Target = admit, target
		})
		for i := range keys {
			all[i%3].put(t, i)
		}
		alone = p99(foreground(t, all, len(all), length))
		lost := all[2]
		lost.loseKeys(t)
		lost.start(t, network, 2)
		// Wait until its hash trees are built and all pairs exchange keys.
		held := func() int {
			n, _ := lost.data(t)
			return n
		}
		for held() < keys/10 {
			// The nodes know that they have clients. The third node may not serve yet, so the puts do not wait for it.
			foreground(t, all, 2, 10*time.Millisecond)
		}
		before := held()
		took := foreground(t, all, len(all), length)
		beside = p99(took)
		moved := held() - before
		b := all[0].Status().Background
		t.Logf("admission %v: p99 %v alone, %v beside anti-entropy (p50 %v), %d puts, %d keys restored meanwhile; %d slots, measured p99 %v, %d waits",
			admit, alone, beside, took[len(took)/2], len(took), moved, b.Slots, b.P99, b.Waits)
		if moved < keys/10 || held() >= keys {
			t.Errorf("%d of %d keys were restored meanwhile, %d in all; the test needs anti-entropy to run all the time", moved, keys, held())
		}
		// Without client requests all slots become available again, and anti-entropy
		// finishes.
		await(t, lost.Runtime, func(s telemetry.ClusterStatus) bool { return held() >= keys && !s.Background.Throttled() })
	})
	return alone, beside
}

// TestAdmissionKeepsRequestsFast runs the same load during anti-entropy with and without
// admission, in virtual time.
func TestAdmissionKeepsRequestsFast(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	alone, off := repair(t, false, time.Second)
	_, on := repair(t, true, 2*alone)
	if on > off/2 {
		t.Errorf("p99 %v with admission, %v without", on, off)
	}
}
