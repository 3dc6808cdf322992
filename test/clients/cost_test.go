//go:build clients

package clients

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

var cost = flag.Bool("clients.cost", false, "measure the CPU time of the clients and the nodes")

const (
	costRounds = 3
	// costRequests is the number of measured requests. As many run before them, so that the client's code is compiled.
	costRequests = 10_000
	// tickMicroseconds is the unit of the times in /proc.
	tickMicroseconds = 10_000
)

// TestCost prints the median CPU time of a request. Our client and a Redis client take turns at the same three nodes.
func TestCost(t *testing.T) {
	if !*cost {
		t.Skip("run make clients-cost")
	}
	nodes, err := procs.Start("dynamo dev", command(t.Context(), *dynamo, "dev", "--port", "0"), nil)
	must(t, err)
	t.Cleanup(nodes.Close)
	addr, err := nodes.Await(t.Context(), "n1  http://")
	must(t, err)
	for _, program := range [][]string{{"node", "cost.mjs"}, {"python3", "cost.py"}} {
		for _, work := range [][]string{{"put", "1"}, {"get", "1"}, {"put", "20"}, {"get", "20"}} {
			t.Run(program[0]+" "+strings.Join(work, " "), func(t *testing.T) { compareCost(t, nodes.PID(), addr, slices.Concat(program, work)) })
		}
	}
}

func compareCost(t *testing.T, pid int, addr string, args []string) {
	var ofClient, ofNodes [2][]float64
	for range costRounds {
		for i, library := range []string{"dynamo-kv", "redis"} {
			before := cpuMicroseconds(t, pid)
			printed := run(t, slices.Concat(args, []string{library, addr, strconv.Itoa(costRequests)})...)
			ofClient[i] = append(ofClient[i], float64(number(strings.TrimSpace(printed)))/costRequests)
			ofNodes[i] = append(ofNodes[i], float64(cpuMicroseconds(t, pid)-before)/(2*costRequests))
		}
	}
	t.Logf("client: %s; nodes: %s", compareMedians(ofClient), compareMedians(ofNodes))
}

func compareMedians(times [2][]float64) string {
	slices.Sort(times[0])
	slices.Sort(times[1])
	ours, redis := times[0][costRounds/2], times[1][costRounds/2]
	return fmt.Sprintf("%.0f µs, with Redis %.0f µs, ratio %.1f", ours, redis, ours/redis)
}

// cpuMicroseconds returns the user and system time of a process.
func cpuMicroseconds(t *testing.T, pid int) int {
	_, afterName, _ := strings.Cut(read(t, fmt.Sprintf("/proc/%d/stat", pid)), ") ")
	fields := strings.Fields(afterName)
	return (number(fields[11]) + number(fields[12])) * tickMicroseconds
}
