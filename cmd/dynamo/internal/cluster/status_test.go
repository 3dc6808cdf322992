package cluster

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

const statusAnswer = `{"node":"n1","cluster":"0000000000000abc","serving":false,"waits_for":"a seed",
"members":[{"id":"n1","address":"127.0.0.1:7171","zone":"a","status":"alive","state":"active","partitions":1024},
{"id":"node-2","address":"10.0.0.1:1","zone":"","status":"dead","state":"joining","partitions":0,"breaker":"open"},
{"id":"old","address":"10.0.0.2:1","zone":"","status":"none","state":"left","partitions":0}],
"layout":{"version":2,"partitions":1024,"replicas":3,"phase":"copying"},"under_replicated":true,
"availability":{"summary":"clients cannot read or write through this node"},"advice":{"remove":["node-2"]},
"transition":{"pulls":9,"left":4,"blocked":["node-2"]},"leftovers":1,
"hints":{"records":3,"bytes":70,"max_bytes":100,"pending":[{"target":"n3","keys":1},{"target":"node-2","keys":2}],"refused":5},
"read_repair":{"sent":1,"own":2,"dropped":3,"waited":4},
"background":{"throttled":true,"slots":2,"max_slots":10,"held":2,"wanted":3,"p99_ms":131.6,"threshold_ms":100},
"room":{"state":"full","free_bytes":5,"total_bytes":100,"low_at_bytes":20,"full_at_bytes":10},
"forgetting":{"reaped":7,"blocked_by":{"id":"node-2","since":"2026-11-26T10:00:00Z"}},
"anti_entropy":{"trees_building":3,"pairs":512,"compared":512,"since":"2026-11-26T13:02:11.5Z","keys_repaired":1}}`

func parsedStatus(t *testing.T) *status {
	t.Helper()
	var st status
	if err := json.Unmarshal([]byte(statusAnswer), &st); err != nil {
		t.Fatal(err)
	}
	return &st
}

func TestStatusText(t *testing.T) {
	want := `node n1, cluster 0000000000000abc
clients cannot read or write through this node
layout 2, copying: 1024 partitions, 3 replicas of each key
anti-entropy: 512 of 512 pairs compared, each since 2026-11-26T13:02:11Z; 1 key repaired; 3 hash trees to build
this node is not ready; it is waiting for a seed
under-replicated: fewer than 3 nodes
this node is copying partitions of the new layout: 4 of 9 partitions left
the layout change is waiting for these nodes: node-2
node-2 is dead; start it, or use 'dynamo remove node-2' if it is lost
this node has unowned keys in 1 partition
this node does not call node-2 after repeated failures: the circuit breaker is open
this node has hints with 1 key for n3
this node has hints with 2 keys for node-2
the hint storage is or was full: 70 B of 100 B, 5 refused
the memory for read repair was full: 3 repairs are left to anti-entropy
background work is reduced because requests are slow: p99 132 ms, threshold 100 ms, 2 of 10 slots
this node is full: 5 B of 100 B are free, and below 10 B it refuses writes except deletes
tombstones are not removed: since 2026-11-26T10:00:00Z node node-2 has not confirmed them

NODE    ADDRESS         ZONE  STATUS  STATE    PARTITIONS
n1      127.0.0.1:7171  a     alive   active   1024
node-2  10.0.0.1:1      -     dead    joining  0
old     10.0.0.2:1      -     -       left     0
`
	if got := parsedStatus(t).text(false); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestStatusColours(t *testing.T) {
	st := parsedStatus(t)
	coloured := st.text(true)
	for _, want := range []string{"\x1b[32malive\x1b[0m   active", "\x1b[31mdead\x1b[0m    \x1b[33mjoining\x1b[0m", cli.Red + "node-2 is dead", cli.Yellow + "under-replicated"} {
		if !strings.Contains(coloured, want) {
			t.Errorf("%q is not in %q", want, coloured)
		}
	}
	for _, code := range []string{cli.Green, cli.Yellow, cli.Red, "\x1b[0m"} {
		coloured = strings.ReplaceAll(coloured, code, "")
	}
	if coloured != st.text(false) {
		t.Errorf("without colours the table differs:\n%s", coloured)
	}
}

func TestStatusOfNodeThatLeft(t *testing.T) {
	st := parsedStatus(t)
	const want = "old has left and may be stopped\n"
	if strings.Contains(st.text(false), want) {
		t.Error("a node that does not run may be stopped")
	}
	st.Members[2].Status = "alive"
	if got := st.text(false); !strings.Contains(got, want) {
		t.Errorf("%q is not in\n%s", want, got)
	}
}

func TestStatusOfClocksAndOldReleases(t *testing.T) {
	for offset, want := range map[float64]string{
		0:       "",
		1.25:    "this node's clock is 1.3s ahead of those of other nodes; check the time services\n",
		-10:     "this node's clock is 10s behind those of other nodes; check the time services\n",
		-72.512: "this node's clock is 1m12.5s behind those of other nodes, so it refuses values with an expiry; check the time services\n",
	} {
		st := parsedStatus(t)
		st.ClockOffset = offset
		if got := st.text(false); !strings.Contains(got, want) || want == "" && strings.Contains(got, "clock") {
			t.Errorf("with an offset of %v s %q is not in\n%s", offset, want, got)
		}
	}
	st := parsedStatus(t)
	const want = "node-2 runs a release that is too old for this cluster, and is refused; install the release of the other nodes\n"
	if strings.Contains(st.text(false), want) {
		t.Error("a dead node runs an old release")
	}
	st.Members[1].TooOld = true
	if got := st.text(false); !strings.Contains(got, want) {
		t.Errorf("%q is not in\n%s", want, got)
	}
}

func TestStatusShowsDatacentres(t *testing.T) {
	st := parsedStatus(t)
	st.Members[1].Datacentre = "zrh"
	const want = "NODE    ADDRESS         DATACENTRE  ZONE  STATUS  STATE    PARTITIONS\n" +
		"n1      127.0.0.1:7171  -           a     alive   active   1024\n" +
		"node-2  10.0.0.1:1      zrh         -     dead    joining  0\n"
	if got := st.text(false); !strings.Contains(got, want) {
		t.Errorf("%q is not in\n%s", want, got)
	}
}
