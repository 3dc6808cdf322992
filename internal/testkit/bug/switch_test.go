package bug

import "testing"

func pretendOverlay(t *testing.T, has bool) {
	t.Helper()
	had := hasOverlay
	hasOverlay = has
	t.Cleanup(func() {
		Set(None)
		hasOverlay = had
	})
}

func TestSetTurnsOnExactlyItsBugs(t *testing.T) {
	pretendOverlay(t, true)
	Set("hints-expire")
	Set("equal-dots", None, "reap-early")
	for b, want := range map[Bug]bool{"equal-dots": true, "reap-early": true, "hints-expire": false, None: false} {
		if On(b) != want {
			t.Errorf("On(%q) is %v", b, !want)
		}
	}
	Set(None)
	if Any() {
		t.Error("a bug is on after Set(None)")
	}
}

func TestSetNeedsTheOverlay(t *testing.T) {
	pretendOverlay(t, false)
	defer func() {
		if recover() == nil {
			t.Error("Set has accepted a bug that the build lacks")
		}
	}()
	Set("equal-dots")
}
