//go:build long || race

package migrate_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/ops/migrate"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

var kills = flag.Int("migrate.kills", 3, "number of processes that TestKill kills for each pair of engines")

// If these variables are set, TestKill is the process that will be killed.
const (
	killDir = "DYNAMO_MIGRATE_TEST_DIR"
	killTo  = "DYNAMO_MIGRATE_TEST_TO"
)

// TestKill starts and kills processes (SIGKILL) that migrate the data from each engine
// to the next one. After each kill, a node starts with the engine that has the data,
// checks the data, and changes some of it. At the end a migration runs to completion.
func TestKill(t *testing.T) {
	long.Only(t)
	if dir := os.Getenv(killDir); dir != "" {
		migrateWithOutput(t, dir, os.Getenv(killTo))
		return
	}
	n := osNode(t)
	rng := rand.New(rand.NewPCG(8, 9))
	names := durableEngines()
	identity := n.commit(t, names[0], n.data.randomWrites(rng, 400), n.data.edgeCases(), n.data.randomWrites(rng, 400))
	killed, where := 0, make(map[string]int)
	for i, from := range names {
		to := names[(i+1)%len(names)]
		for k := range *kills {
			last := fmt.Sprintf("progress %v %d", migrate.Verifying, len(n.data))
			after := rng.IntN(200)
			if k == *kills-1 || k%4 == 3 {
				after = never // kill it directly before the switch
			}
			if killMigration(t, n.dir, to, after, last) {
				killed++
			}
			was, err := n.owner(from, to)
			if err != nil {
				t.Fatal(err)
			}
			where[from+" to "+to+": "+was]++
			if err := n.check(was, identity); err != nil {
				t.Fatalf("from %s to %s, a node with %s: %v", from, to, was, err)
			}
			n.commit(t, was, n.data.randomWrites(rng, 50))
			if was == to {
				break
			}
		}
		if _, err := migrate.Run(t.Context(), migrate.Options{Dir: n.dir, To: to}, n.drivers...); err != nil {
			t.Fatal(err)
		}
		if err := n.check(to, identity); err != nil {
			t.Fatalf("from %s to %s: %v", from, to, err)
		}
	}
	if t.Logf("%d processes were killed; the engines that had the data afterwards: %v", killed, where); killed == 0 {
		t.Error("all processes ended before they were killed")
	}
}

// migrateWithOutput is the main function of the process. It prints its progress.
func migrateWithOutput(t *testing.T, dir, to string) {
	o := migrate.Options{Dir: dir, To: to}.Small()
	o.Progress = func(p migrate.Progress) { fmt.Printf("progress %v %d\n", p.Phase, p.Keys) }
	if _, err := migrate.Run(t.Context(), o, engines.Drivers()...); err != nil {
		t.Error(err)
	}
	fmt.Println("progress done")
}

// never is more than the number of lines that a process prints.
const never = 1 << 30

// killMigration starts a migration, and kills it after this many lines of progress, or
// when it prints the line last. It returns false if the process ended before.
func killMigration(t *testing.T, dir, to string, after int, last string) (killed bool) {
	t.Helper()
	reports, killSent := 0, false
	state, output := storagetest.Spawn(t, []string{killDir + "=" + dir, killTo + "=" + to}, func(line string, kill func()) bool {
		if !strings.HasPrefix(line, "progress ") {
			return false
		}
		if reports++; reports == after+1 || line == last {
			killSent = true
			kill() // the process may have ended already
		}
		return true
	})
	if !killSent && !state.Success() {
		t.Fatalf("the process failed: %v\n%s", state, output)
	}
	return !state.Success()
}
