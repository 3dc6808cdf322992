package jsonl

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// exportOf returns the lines of an export of three keys, whose reading has this result.
func exportOf(t *testing.T, partial int, failure error) []string {
	var out strings.Builder
	e, err := Export(&ExportOptions{Progress: func(backup.Progress) {}, Read: func(each func(*backup.Block) error) (int, error) {
		for _, key := range []string{"a", "b", "c"} {
			if err := each(&backup.Block{Records: []backup.Record{{Key: kvstore.NewKey(key), Values: []backup.Value{{Data: []byte("v")}}}}}); err != nil {
				return 0, err
			}
		}
		return partial, failure
	}}, &out)
	if !errors.Is(err, failure) || e.Bytes != int64(out.Len()) {
		t.Fatalf("%+v, %v for %q", e, err, out.String())
	}
	return slices.Collect(strings.Lines(out.String()))
}

func TestExportProvesItsEnd(t *testing.T) {
	whole, old := exportOf(t, 0, nil), []string{`{"key":"a","value":"v"}`, `{"key":"b","value":"v"}`}
	if len(whole) != 3 {
		t.Fatalf("the export has %q", whole)
	}
	for name, tt := range map[string]struct {
		lines    []string
		complete bool
	}{
		"whole":                 {whole, true},
		"in another order":      {slices.Concat(whole[2:], whole[:2]), true},
		"joined":                {slices.Concat(whole, old, whole), true},
		"of an older release":   {old, true},
		"interrupted":           {exportOf(t, 0, errors.New("no quorum")), false},
		"from too few owners":   {exportOf(t, 1, nil), false},
		"without its end":       {whole[:2], false},
		"without its start":     {whole[1:], false},
		"joined with a cut one": {slices.Concat(whole[:1], whole), false},
	} {
		var all tally
		for _, line := range tt.lines {
			_, counted, err := new(placement).parse([]byte(line), now, nil)
			if err != nil {
				t.Fatal(err)
			}
			all.add(counted)
		}
		if err := all.check(); (err == nil) != tt.complete {
			t.Errorf("%s: %v", name, err)
		}
	}
}
