package redis

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestGeneratedCommands sends random commands to a node and to Redis. Their replies must have the same bytes. Even seeds use RESP2, and the
// others RESP3.
func TestGeneratedCommands(t *testing.T) {
	g := readGrammar(t, "testdata/commands.grammar")
	ours, theirs := dial(t, "tcp", startCluster(t)), dial(t, "unix", startRedis(t))
	for _, rule := range []string{"command", "list_command", "stream_command", "bit_command"} {
		t.Run(rule, func(t *testing.T) { compareCommands(t, g, rule, ours, theirs) })
	}
}

func compareCommands(t *testing.T, g grammar, rule string, ours, theirs *connection) {
	const seeds, commandsPerSeed = 400, 100
	for seed, differing := uint64(0), 0; seed < seeds && differing < maxShown; seed++ {
		commands, random := [][]string{{"HELLO", fmt.Sprint(2 + seed%2)}, {"DEL", "z", "lex", "y", "w", "s", "t", "h", "to", "ordered", "copy", "l", "m", "x", "v", "b", "c"}}, rand.New(rand.NewPCG(seed, 0))
		for range commandsPerSeed {
			var command strings.Builder
			g.generate(&command, random, rule, 0)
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
	const ownErrors = "COPY SINTERCARD ZDIFF ZDIFFSTORE ZINTER ZINTERCARD ZINTERSTORE ZRANGESTORE ZUNION ZUNIONSTORE"
	if command == "XINFO" || command == "XPENDING" {
		// These have times, and the sizes of a tree that only Redis has.
		varying := regexp.MustCompile(`((idle|inactive|-time|tree-keys|tree-nodes|ann|bob)\r\n:)\d+|:\d{13}`)
		got, want = varying.ReplaceAllString(got, "$1"), varying.ReplaceAllString(want, "$1")
	}
	bothRefuse := strings.HasPrefix(got, "-ERR ") && strings.HasPrefix(want, "-ERR ")
	return got == want || bothRefuse && slices.Contains(strings.Fields(ownErrors), command)
}
