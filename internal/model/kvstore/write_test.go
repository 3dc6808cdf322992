package kvstore_test

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

func TestJoinAppends(t *testing.T) {
	write := func(key, value string, kept int) kvstore.Write {
		return kvstore.Write{Key: []byte(key), Value: []byte(value), Kept: kept}
	}
	var got []string
	for _, w := range kvstore.JoinAppends([]kvstore.Write{
		write("a", "12", 1), write("b", "1", 0), write("a", "123", 2), write("b", "12", 1), write("c", "1", 0), write("a", "x", 0), write("a", "xy", 1),
	}) {
		got = append(got, fmt.Sprintf("%s=%s+%s", w.Key, w.Value[:w.Kept], w.Value[w.Kept:]))
	}
	if want := "[a=1+23 b=+12 c=+1 a=+xy]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
