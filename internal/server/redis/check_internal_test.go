package redis

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/server/redis/monitor"
)

// TestCheckerTakesCutCommands fails with a panic if the Checker reads an argument that a line lacks, or mishandles empty ones.
func TestCheckerTakesCutCommands(*testing.T) {
	k := NewChecker()
	for name := range k.catalogue.tableOf(0, true) {
		for args := range 6 {
			for _, client := range []string{"127.0.0.1:1", "lua"} {
				k.Add(&monitor.Command{Client: client, Args: bytes.Fields([]byte(name + strings.Repeat(" 2", args)))})
				k.Add(&monitor.Command{Client: client, Args: append([][]byte{[]byte(name)}, slices.Repeat([][]byte{{}}, args)...)})
			}
		}
	}
}
