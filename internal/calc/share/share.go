package share

// BaseShards is the number of shards for which the limits of a shard were chosen.
const BaseShards = 2

// Of returns a shard's part of a limit, so that all shards together get no more than BaseShards would.
func Of(limit, shards int) int {
	return int(int64(limit) * BaseShards / int64(max(BaseShards, shards)))
}

// Counter is a sum to which all shards of a node add. Add returns the new sum. The runtime provides an atomic one.
type Counter interface{ Add(delta int64) int64 }

type serialCounter int64

// NewSerialCounter returns a Counter for shards that run on one goroutine.
func NewSerialCounter() Counter { return new(serialCounter) }

// Add implements Counter.
func (c *serialCounter) Add(delta int64) int64 {
	*c += serialCounter(delta)
	return int64(*c)
}

// Totals are the only state that the shards of a node share. They decide how long requests wait and what is cached, and never what is
// stored. With the zero value each shard counts only itself.
type Totals struct {
	IndexBytes        Counter // the memory of the indexes of large sets and maps
	Ordinary, Guarded Requests
}

// Requests counts the running requests of clients. The zero value counts nothing.
type Requests struct {
	Shards  int
	running Counter
	// connections has, for each connection, the number of shards in which it has running requests.
	connections []Counter
}

// connectionCounters is the length of Requests.connections. Connections that share a counter only get smaller windows.
const connectionCounters = 4096

// NewTotals returns the totals of a node that has just started.
func NewTotals(shards int, newCounter func() Counter) Totals {
	t := Totals{IndexBytes: newCounter()}
	if shards <= BaseShards {
		return t // the limits of each shard are already those of the node
	}
	connections := make([]Counter, connectionCounters)
	for i := range connections {
		connections[i] = newCounter()
	}
	t.Ordinary = Requests{Shards: shards, running: newCounter(), connections: connections}
	t.Guarded = Requests{Shards: shards, running: newCounter(), connections: connections}
	return t
}

// AddRunning changes the number of running requests, and returns it.
func (r Requests) AddRunning(delta int) int {
	if r.running == nil {
		return 0
	}
	return int(r.running.Add(int64(delta)))
}

// AddShards changes the number of shards in which a connection has running requests. It returns that number, but at least BaseShards.
func (r Requests) AddShards(connection uint64, delta int) int {
	if r.connections == nil {
		return BaseShards
	}
	n := int(r.connections[connection%connectionCounters].Add(int64(delta)))
	return max(BaseShards, min(n, r.Shards)) // a shard counts twice if it runs both kinds of requests
}
