package eventually

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestWithin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		missing, tries := errors.New("two keys are missing"), 0
		if err := Within(t.Context(), time.Second, Pause, func() error { tries++; return missing }); !errors.Is(err, missing) || tries < 2 {
			t.Errorf("after %d tries: %v", tries, err)
		}
		began := time.Now()
		err := Within(t.Context(), time.Hour, Pause, func() error {
			if time.Since(began) < time.Minute {
				return missing
			}
			return nil
		})
		if took := time.Since(began); err != nil || took > time.Minute+Pause {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

func TestReaches(t *testing.T) {
	n := 0
	Reaches(t, "three", func() int { n++; return n }, func(n int) bool { return n == 3 })
	if n != 3 {
		t.Errorf("the state was read %d times", n)
	}
}
