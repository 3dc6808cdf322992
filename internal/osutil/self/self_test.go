package self

import (
	"runtime"
	"testing"
	"time"
)

func TestStarted(t *testing.T) {
	if s := Started(); !s.Equal(Started()) || s.After(time.Now()) || time.Since(s) > time.Hour {
		t.Errorf("the process was started at %v", s)
	}
}

func TestMemory(t *testing.T) {
	if rss, peak := Memory(); runtime.GOOS == "linux" && min(rss, peak) < 1<<20 {
		t.Errorf("%d bytes of memory, at most %d", rss, peak)
	}
	status := "Name:\tdynamo\nVmHWM:\t    2048 kB\nVmRSS:\t  1024 kB\n"
	if got := kibibytes(status, "VmRSS:"); got != 1<<20 {
		t.Errorf("%d bytes", got)
	}
	if got := kibibytes(status, "VmSwap:"); got != 0 {
		t.Errorf("a missing field has %d bytes", got)
	}
}

// The loop itself uses CPU time.
func TestCPU(t *testing.T) {
	before := CPU()
	for n := 0; CPU() == before; n++ {
		if t.Context().Err() != nil {
			t.Fatal("the CPU time does not grow")
		}
	}
}
