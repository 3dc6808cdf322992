package redis

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestGeneratedCommands sends random commands for sorted sets, hashes and several keys, and scripts with the library struct, to a node and to Redis. Their
// replies must have the same bytes. Even seeds use RESP2, and the others RESP3.
func TestGeneratedCommands(t *testing.T) {
	const seeds, commandsPerSeed = 400, 100
	g := readGrammar(t, "testdata/commands.grammar")
	ours, theirs := dial(t, "tcp", startCluster(t)), dial(t, "unix", startRedis(t))
	for seed, differing := uint64(0), 0; seed < seeds && differing < maxShown; seed++ {
		commands, random := [][]string{{"HELLO", fmt.Sprint(2 + seed%2)}, {"DEL", "z", "lex", "y", "w", "s", "t", "h", "to", "ordered", "copy"}}, rand.New(rand.NewPCG(seed, 0))
		for range commandsPerSeed {
			var command strings.Builder
			g.generate(&command, random, "command", 0)
			commands = append(commands, strings.Split(command.String(), " "))
		}
		got, want := ours.do(commands...), theirs.do(commands...)
		for i := 2; i < len(commands); i++ {
			if !isSameReply(commands[i][0], got[i], want[i]) {
				t.Errorf("seed %d, command %d: %q\ngot  %q\nwant %q", seed, i, commands[i], got[i], want[i])
				differing++
				break
			}
		}
	}
}

// isSameReply compares the bytes of two replies. Some commands explain wrong arguments in their own words.
func isSameReply(command, got, want string) bool {
	const ownErrors = "COPY SINTERCARD ZDIFF ZDIFFSTORE ZINTER ZINTERCARD ZINTERSTORE ZMPOP ZRANGESTORE ZUNION ZUNIONSTORE"
	bothRefuse := strings.HasPrefix(got, "-ERR ") && strings.HasPrefix(want, "-ERR ")
	return got == want || bothRefuse && slices.Contains(strings.Fields(ownErrors), command)
}
