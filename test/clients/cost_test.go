//go:build clients

package clients

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var cost = flag.Bool("clients.cost", false, "measure the CPU time of the clients and the nodes")

const (
	costRounds = 5
	// costRequests is the number of measured requests. As many run before them, so that the client's code is compiled.
	costRequests = 10_000
	// tickMicroseconds is the unit of the times in /proc.
	tickMicroseconds = 10_000
)

// TestCost prints the median CPU time of a request. Our client and a Redis client take turns at the same nodes.
func TestCost(t *testing.T) {
	if !*cost {
		t.Skip("run make clients-cost")
	}
	c := startCluster(t, false)
	for _, program := range [][]string{{"node", "cost.mjs"}, {"python3", "cost.py"}} {
		for _, work := range [][]string{{"put", "1"}, {"get", "1"}, {"put", "20"}, {"get", "20"}} {
			t.Run(program[0]+" "+strings.Join(work, " "), func(t *testing.T) { c.compareCost(t, slices.Concat(program, work)) })
		}
	}
}

func (c *cluster) compareCost(t *testing.T, args []string) {
	var ofClient, ofNodes [2][]float64
	for range costRounds {
		for i, library := range []string{"dynamo-kv", "redis"} {
			before := c.cpuMicroseconds(t)
			printed := run(t, slices.Concat(args, []string{library, c.nodes[0].Addr, strconv.Itoa(costRequests)})...)
			ofClient[i] = append(ofClient[i], float64(number(strings.TrimSpace(printed)))/costRequests)
			ofNodes[i] = append(ofNodes[i], float64(c.cpuMicroseconds(t)-before)/(2*costRequests))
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

// cpuMicroseconds returns the user and system time of all nodes.
func (c *cluster) cpuMicroseconds(t *testing.T) (sum int) {
	for _, n := range c.nodes {
		_, afterName, _ := strings.Cut(read(t, fmt.Sprintf("/proc/%d/stat", n.Process().PID())), ") ")
		fields := strings.Fields(afterName)
		sum += (number(fields[11]) + number(fields[12])) * tickMicroseconds
	}
	return sum
}
