package refusal

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

func TestCountsHaveAFixedSize(t *testing.T) {
	var c Counts
	for i := range 1000 {
		c.Add(time.Unix(int64(i), 0), Kind{fmt.Sprint("C", i), NoCommand}, 0, "a")
	}
	c.Add(time.Unix(1000, 0), Kind{"C0", NoCommand}, 3, "b")
	all := c.List()
	if len(all) != maxKinds+1 || all[1].Command != Other || all[1].Count != 1000-maxKinds {
		t.Errorf("there are %d entries, and the second is %+v", len(all), all[1])
	}
	if r := all[0]; r.Command != "C0" || r.Count != 2 || r.Client != "b" || r.Database != 3 {
		t.Errorf("the latest entry is %+v", r)
	}
}

func TestNotesFade(t *testing.T) {
	var c Counts
	began := time.Unix(0, 0)
	for i := range 10 {
		c.Add(began, Kind{fmt.Sprint("C", i), Flush}, 1, "a")
	}
	status := nodestatus.Status{Serving: true, RedisRefusals: c.List()}
	if notes := status.Notes(began); len(notes) != 9 || !notes[0].Urgent || !strings.Contains(notes[8].Text, "2 more") {
		t.Errorf("at once: %v", notes)
	}
	if notes := status.Notes(began.Add(2 * time.Hour)); len(notes) != 9 || notes[0].Urgent {
		t.Errorf("after two hours: %v", notes)
	}
	if notes := status.Notes(began.Add(25 * time.Hour)); len(notes) != 0 {
		t.Errorf("after a day: %v", notes)
	}
}

func TestInspectionsAreNotUrgentAndHideNothing(t *testing.T) {
	var c Counts
	c.Add(time.Unix(0, 0), Kind{"LPUSH", NoCommand}, 0, "application")
	for i := range 10 {
		c.Add(time.Unix(1, 0), Kind{fmt.Sprint("C", i), Inspection}, 0, "tool")
	}
	status := nodestatus.Status{Serving: true, RedisRefusals: c.List()}
	notes := status.Notes(time.Unix(2, 0))
	if len(notes) != 9 || !strings.Contains(notes[0].Text, "LPUSH") {
		t.Fatalf("the notes are %v", notes)
	}
	for i, note := range notes {
		if note.Urgent != (i == 0) || note.Topic != nodestatus.RefusalsTopic {
			t.Errorf("note %d is %+v", i, note)
		}
	}
}

func TestManualHasEachReason(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/redis.md")
	if err != nil {
		t.Fatal(err)
	}
	for r := None + 1; r < reasons; r++ {
		if !strings.Contains(string(page), "| `"+r.Info().Name+"` |") {
			t.Errorf("docs/redis.md lacks the reason %d, %q", r, r.Info().Name)
		}
	}
}
