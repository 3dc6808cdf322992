package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/clitest"
)

// simulateChange simulates the copying of 400 partitions in 12 seconds, of which another command has
// seen the first 100, and then the move of the reads.
func simulateChange(p *cli.Progress) {
	show := ofChange(p, 20*time.Second)
	for i := range 31 {
		show("copying partitions", 100+max(0, i-20)*30, 400)
		time.Sleep(300 * time.Millisecond)
	}
	for range 30 {
		show("moving reads to the new owners", 0, 0)
		time.Sleep(300 * time.Millisecond)
	}
}

func TestProgress(t *testing.T) {
	const want = `copying partitions: 25 %, 100 of 400 partitions, 15s left
moving reads to the new owners
`
	if got := clitest.Progress(t, false, simulateChange); got != want {
		t.Errorf("it says\n%s\nwant\n%s", got, want)
	}
	bar := clitest.Progress(t, true, simulateChange)
	if n := strings.Count(bar, "\r"); n != 62 || strings.Contains(bar, "\n") {
		t.Errorf("the bar is drawn %d times: %q", n, bar)
	}
	for _, want := range []string{
		"copying partitions", "[#############...........] copying partitions: 55 %, 220 of 400 partitions, 11s left", "moving reads to the new owners",
	} {
		if !strings.Contains(bar, "\x1b[?7l"+want+"\x1b[K") {
			t.Errorf("%q is not drawn: %q", want, bar)
		}
	}
}
