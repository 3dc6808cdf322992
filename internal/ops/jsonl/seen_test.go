package jsonl

import (
	"fmt"
	"os"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// More keys than the first table holds keep their first lines, and the file goes at the end.
func TestSeen(t *testing.T) {
	s, err := newSeen()
	if err != nil {
		t.Fatal(err)
	}
	const keys = firstBuckets*bucketBytes/slotBytes + 1000
	for round := range uint64(2) {
		for i := range uint64(keys) {
			name := backup.Name{Database: kvstore.Database(i % 2), Key: kvstore.NewKey(fmt.Sprint(i / 2))}
			if got, err := s.first(name, round*keys+i+1); got != round*(i+1) || err != nil {
				t.Fatalf("round %d: key %d was on line %d, %v", round, i, got, err)
			}
		}
	}
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(s.file.Name()); !os.IsNotExist(err) {
		t.Errorf("the file remains: %v", err)
	}
}
