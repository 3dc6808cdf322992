package cluster

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/clitest"
)

// layoutWith returns a stable layout in which n3 is dead, and n2 has these further fields.
func layoutWith(fields string) string {
	return `{"version":1,"phase":"stable","replicas":3,"r":2,"w":2,"advice":{"remove":["n3"]},"nodes":[
{"id":"n2","status":"alive","state":"active","partitions":16,` + fields + `},{"id":"n3","status":"dead","state":"active","partitions":16}]}`
}

func parsedLayout(t *testing.T, fields string) *layoutAnswer {
	t.Helper()
	var l layoutAnswer
	if err := json.Unmarshal([]byte(layoutWith(fields)), &l); err != nil {
		t.Fatal(err)
	}
	return &l
}

func TestWaitForRefill(t *testing.T) {
	f := &fakeNode{layouts: []string{
		layoutWith(`"health":"silent"`),
		layoutWith(`"health":"waiting"`),
		layoutWith(`"health":"serving","refill":{"partitions":16,"left":16,"waits_for":"n3"}`),
		layoutWith(`"health":"serving"`),
	}}
	const want = "waiting for n2: it is not serving yet\n" +
		"waiting for n3: it does not answer, and the refill of n2 needs it; start it, or use 'dynamo remove n3' if it is lost\n"
	if _, stderr, code := f.run(t, "layout --wait"); code != cli.ExitOK || stderr != want || f.asks != 4 {
		t.Errorf("exit code %d after %d answers: %s", code, f.asks, stderr)
	}
}

// A node that is down does not hold up the wait for long, unless it is known to refill.
func TestWaitForSilentOwner(t *testing.T) {
	for fields, want := range map[string]bool{`"health":"silent"`: true, `"health":"silent","refill":{"partitions":16,"left":1}`: false} {
		g := goal{stable: true, filled: true, startBy: time.Now().Add(-time.Second)}
		if got, err := g.reached(parsedLayout(t, fields)); got != want || err != nil {
			t.Errorf("%s: reached is %v, %v", fields, got, err)
		}
	}
}

func TestRefillBar(t *testing.T) {
	l := parsedLayout(t, `"refill":{"partitions":16,"left":4,"bytes_left":4096,"bytes_per_second":1024,"seconds_left":5}`)
	bar := clitest.Progress(t, true, func(p *cli.Progress) {
		showRefills(p, l)
		time.Sleep(time.Second)
		showRefills(p, l)
	})
	if want := "[##################......] refilling n2: 75 %, 4 of 16 partitions left, about 4.0 KiB or 5s at 1.0 KiB/s"; !strings.Contains(bar, want) {
		t.Errorf("%q is not drawn: %q", want, bar)
	}
}

func TestStatusCheck(t *testing.T) {
	answer := func(available bool) string {
		return fmt.Sprintf(`{"node":"n1","availability":{"summary":"the verdict","available":%v}}`, available)
	}
	for _, c := range []struct {
		line, answer string
		want         int
	}{
		{"status", answer(false), cli.ExitOK},
		{"status --check", answer(true), cli.ExitOK},
		{"status --check", answer(false), cli.ExitUnavailable},
		{"status --check --json", answer(false), cli.ExitUnavailable},
		{"status --check", `{"node":"n1"}`, cli.ExitUsage}, // an older release
		{"status --check --may-stop n1", answer(true), cli.ExitUsage},
	} {
		stdout, stderr, code := (&fakeNode{answers: []string{c.answer}}).run(t, c.line)
		if code != c.want || code != cli.ExitUsage && !strings.Contains(stdout, "the verdict") {
			t.Errorf("%+v: exit code %d\n%s%s", c, code, stdout, stderr)
		}
	}
}
