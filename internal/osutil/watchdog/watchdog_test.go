package watchdog

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyLongStepsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reports := make(chan time.Duration, 10)
		w := New(time.Second, func(_ Step, lasted time.Duration) { reports <- lasted })
		for range 11 {
			s := w.Begin()
			time.Sleep(700 * time.Millisecond)
			w.End(s)
		}
		s, began := w.Begin(), time.Now()
		for _, want := range []time.Duration{time.Second, 2 * time.Second} {
			if got, took := <-reports, time.Since(began); got != want || took < want || took > want+time.Second {
				t.Errorf("after %v the report is %v; want %v", took, got, want)
			}
		}
		if !w.Runs(s) || !w.End(s) || w.End(s) || w.Runs(s) {
			t.Error("a step does not end exactly once")
		}
		time.Sleep(time.Minute)
		if len(reports) > 0 || w.armed.Load() {
			t.Error("the timer runs without a step")
		}
	})
}
