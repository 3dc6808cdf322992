package nodestatus_test

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

func TestGuardedNotes(t *testing.T) {
	for want, g := range map[string]nodestatus.Guarded{
		"guarded keys lack copies, 12 in total; these nodes are catching up: n2, n3":     {Lacking: 12, Behind: []string{"n2", "n3"}},
		"these nodes are checking whether they have missed writes of guarded keys: n3":   {Behind: []string{"n3"}},
		"guarded keys are moving to new owners; these nodes have not finished: n3":       {Changing: true, Copying: []string{"n3"}},
		"guarded keys are moving to new owners; 'dynamo layout' says what they wait for": {Changing: true},
	} {
		st := nodestatus.Status{Serving: true, Guarded: &g}
		if got := st.Notes(time.Now()); !slices.Equal(got, []nodestatus.Note{{Text: want}}) {
			t.Errorf("the notes are %+v; want %q", got, want)
		}
	}
}
