package wholenode

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

func TestRefillLog(t *testing.T) {
	var out strings.Builder
	l := refillLog{logger: slog.New(slog.NewTextHandler(&out, nil))}
	for _, f := range []core.Fill{
		{},
		{Partitions: 8, Left: 8},
		{Partitions: 8, Left: 8, WaitsFor: "n2"},
		{Partitions: 8, Left: 7, WaitsFor: "n2"},
		{Partitions: 8, Left: 5, Incomplete: 1},
		{Partitions: 8, Left: 3, Incomplete: 2},
		{Partitions: 8, Bytes: 100, Incomplete: 3},
		{Partitions: 8, Bytes: 100, Incomplete: 3},
	} {
		l.update(f, 0)
	}
	const want = `INFO msg="the refill of the disk begins" partitions=8
WARN msg="the refill is waiting for a member that does not answer; start or remove it" peer=n2
WARN msg="data may be lost: partitions were copied from too few filled owners" partitions=1
WARN msg="data may be lost: partitions were copied from too few filled owners" partitions=3
INFO msg="the refill of the disk has ended" partitions=8 bytes=100
`
	if got := regexp.MustCompile(`time=\S+ level=`).ReplaceAllString(out.String(), ""); got != want {
		t.Errorf("the log is\n%s\nwant\n%s", got, want)
	}
}

func TestNewClusterInMemoryIsLoggedOnce(t *testing.T) {
	for formed, want := range map[bool]int{true: 1, false: 0} {
		var out strings.Builder
		l := refillLog{logger: slog.New(slog.NewTextHandler(&out, nil)), volatile: true}
		l.serves(formed)
		l.serves(true)
		if got := strings.Count(out.String(), "its data is lost"); got != want {
			t.Errorf("formed is %v, and the log is %q", formed, out.String())
		}
	}
}
