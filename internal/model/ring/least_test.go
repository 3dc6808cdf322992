package ring

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// flowNetwork computes a maximum flow of minimum cost in a simple way. It augments along
// the shortest path, found by the Bellman-Ford algorithm, until there is none. It shares
// no code with the planner.
type flowNetwork struct{ edges [][]edge }

type edge struct{ to, capacity, cost, reverse int }

func (f *flowNetwork) connect(from, to, capacity, cost int) {
	f.edges[from] = append(f.edges[from], edge{to, capacity, cost, len(f.edges[to])})
	f.edges[to] = append(f.edges[to], edge{from, 0, -cost, len(f.edges[from]) - 1})
}

const unreached = math.MaxInt

// solve returns the size and the cost of the maximum flow between two nodes.
func (f *flowNetwork) solve(from, to int) (size, cost int) {
	for {
		distance, by := f.shortestPaths(from)
		if distance[to] == unreached {
			return size, cost
		}
		for v := to; v != from; {
			e := &f.edges[by[v].node][by[v].edge]
			e.capacity--
			f.edges[v][e.reverse].capacity++
			v = by[v].node
		}
		size++
		cost += distance[to]
	}
}

type pathStep struct{ node, edge int }

func (f *flowNetwork) shortestPaths(from int) ([]int, []pathStep) {
	distance, by := make([]int, len(f.edges)), make([]pathStep, len(f.edges))
	for i := range distance {
		distance[i] = unreached
	}
	distance[from] = 0
	for changed := true; changed; {
		changed = false
		for v, edges := range f.edges {
			if distance[v] == unreached {
				continue
			}
			for i, e := range edges {
				if e.capacity > 0 && distance[v]+e.cost < distance[e.to] {
					distance[e.to], by[e.to] = distance[v]+e.cost, pathStep{v, i}
					changed = true
				}
			}
		}
	}
	return distance, by
}

// fewestMoves returns the smallest number of assignments that must move to any valid
// layout with these members. In a valid layout, loads are the shares rounded down or up,
// and the owners are spread over the zones as evenly as possible. An assignment is one
// unit of flow: from its member, through the member's zone within the partition, to the
// partition. Required edges have a reward that is higher than all costs.
func fewestMoves(t rapid.TB, old *Layout, members []Member, replicas int) int {
	ownerCount, partitions := min(replicas, len(members)), old.Partitions()
	s := newSpread(members, ownerCount)
	zones := len(s.size)
	const source, sink, firstMember = 0, 1, 2
	perPartition := zones + 2 // nodes for its zones, for its owners above the base numbers, and for itself
	at := func(part, i int) int { return firstMember + len(members) + part*perPartition + i }
	f := &flowNetwork{edges: make([][]edge, at(partitions, 0))}
	reward, rewards := partitions*ownerCount+1, 0
	for i, share := range s.shares(members, partitions) {
		f.connect(source, firstMember+i, share.whole, -reward)
		rewards += share.whole
		if share.remainder > 0 {
			f.connect(source, firstMember+i, 1, 0)
		}
		for part := range partitions {
			cost := 1
			if old.Owns(members[i].ID, Partition(part)) {
				cost = 0
			}
			f.connect(firstMember+i, at(part, int(s.zone[i])), 1, cost)
		}
	}
	for part := range partitions {
		beyond, itself := at(part, zones), at(part, zones+1)
		for zone := range zones {
			f.connect(at(part, zone), itself, s.base[zone], -reward)
			rewards += s.base[zone]
			if s.maxOwners(zone) > s.base[zone] {
				f.connect(at(part, zone), beyond, 1, 0)
			}
		}
		f.connect(beyond, itself, s.extraZones, 0)
		f.connect(itself, sink, ownerCount, 0)
	}
	size, cost := f.solve(source, sink)
	if size != partitions*ownerCount {
		t.Fatalf("the reference assigns %d of %d", size, partitions*ownerCount)
	}
	return cost + rewards*reward
}

// TestPlansMoveFewestPartitions compares plans with the smallest possible movement to a
// layout with the same balance and spread.
func TestPlansMoveFewestPartitions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		c.weight = min(c.weight, 4)
		for i := range c.members {
			c.members[i].Weight = min(c.members[i].Weight, 4)
		}
		l := formFor(t, 1<<rapid.IntRange(0, 4).Draw(t, "bits"), c)
		for range rapid.IntRange(1, 3).Draw(t, "changes") {
			c.change(t)
			next := planFor(t, l, c)
			moved := 0
			for p := range Partition(l.Partitions()) {
				moved += len(except(next.Owners(p), l.Owners(p)))
			}
			if least := fewestMoves(t, l, slices.Clone(next.Members()), c.replicas); moved != least {
				t.Fatalf("%d partitions move; want %d", moved, least)
			}
			l = next
		}
	})
}
