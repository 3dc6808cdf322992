package data

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/clitest"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/ops/doctor"
	"github.com/dynamo-kv/dynamo/internal/ops/migrate"
)

// simulateMigration simulates a migration of 4 GiB with 4000 keys. Each tenth of a GiB takes a
// third of a second.
func simulateMigration(p *cli.Progress) {
	for _, phase := range []migrate.Phase{migrate.Counting, migrate.Copying} {
		for i := range uint64(41) {
			q := migrate.Progress{Phase: phase, Keys: 100 * i, Bytes: i << 30 / 10}
			if phase != migrate.Counting {
				q.TotalKeys, q.TotalBytes = 4000, 4<<30
			}
			ofMigration(p, q)
			time.Sleep(300 * time.Millisecond)
		}
	}
}

// simulateCheck simulates a check of 4 GiB. It reports the records at the end.
func simulateCheck(p *cli.Progress) {
	p.Begin("checking")
	for i := range int64(41) {
		q := doctor.Progress{Bytes: i << 30 / 10, TotalBytes: 4 << 30}
		if i >= 30 {
			q.Records = uint64(i)
		}
		ofCheck(p, q)
		time.Sleep(300 * time.Millisecond)
	}
}

// simulateBackup simulates a backup that continues an interrupted one with a quarter of 400 partitions.
func simulateBackup(p *cli.Progress) {
	for i := range 41 {
		q := backup.Progress{Resuming: i <= 10, Partitions: 10 * i, TotalPartitions: 400, Keys: uint64(1000 * i), Bytes: int64(i) << 20}
		ofBackup(p, q)
		time.Sleep(300 * time.Millisecond)
	}
}

// TestProgressLines checks the lines without a terminal: one every few seconds, and one at the end of a phase of a migration.
func TestProgressLines(t *testing.T) {
	for name, test := range map[string]struct {
		work func(*cli.Progress)
		want string
	}{
		"migration": {simulateMigration, `counting: 1.7 GiB, 1700 keys, 341.3 MiB/s
counting: 3.4 GiB, 3400 keys, 341.3 MiB/s
copying: 42 %, 1.7 GiB of 4.0 GiB, 1700 of 4000 keys, 341.3 MiB/s, 7s left
copying: 85 %, 3.4 GiB of 4.0 GiB, 3400 of 4000 keys, 341.3 MiB/s, 2s left
copying: 100 %, 4.0 GiB of 4.0 GiB, 4000 of 4000 keys, 341.3 MiB/s, 0s left
`},
		"check": {simulateCheck, `checking: 1.7 GiB of 4.0 GiB
checking: 3.4 GiB of 4.0 GiB, 34 records
`},
		"backup": {simulateBackup, `reading: 70 %, 280 of 400 partitions, 28000 keys, 28.0 MiB, 4s left
`},
	} {
		if got := clitest.Progress(t, false, test.work); got != test.want {
			t.Errorf("%s: it says\n%s\nwant\n%s", name, got, test.want)
		}
	}
}

// TestProgressBar checks that a terminal gets one line that is updated and removed at the
// end.
func TestProgressBar(t *testing.T) {
	for name, test := range map[string]struct {
		work        func(*cli.Progress)
		draws       int
		first, last string
	}{
		"migration": {
			simulateMigration, 82, "counting",
			"[########################] copying: 100 %, 4.0 GiB of 4.0 GiB, 4000 of 4000 keys, 341.3 MiB/s, 0s left",
		},
		"check": {simulateCheck, 41, "checking", "[########################] checking: 4.0 GiB of 4.0 GiB, 40 records"},
	} {
		got := clitest.Progress(t, true, test.work)
		if strings.Contains(got, "\n") {
			t.Errorf("%s: the output has several lines: %q", name, got)
		}
		draws := strings.Split(got, "\r")[1:]
		if n := len(draws); n != test.draws+1 || draws[n-1] != "\x1b[K" {
			t.Fatalf("%s: drawn %d times, and then %q; want %d times and nothing", name, n-1, draws[n-1], test.draws)
		}
		line := func(text string) string { return "\x1b[?7l" + text + "\x1b[K\x1b[?7h" } // without wrapping
		if first, last := draws[0], draws[test.draws-1]; first != line(test.first) || last != line(test.last) {
			t.Errorf("%s: drawn first %q and last %q, want %q and %q", name, first, last, test.first, test.last)
		}
	}
	if half := "[############............] copying: 50 %, 2.0 GiB of 4.0 GiB"; !strings.Contains(clitest.Progress(t, true, simulateMigration), half) {
		t.Errorf("half of a migration is not drawn as %q", half)
	}
}
