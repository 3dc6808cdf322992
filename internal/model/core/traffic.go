package core

// Traffic says for whom a request runs. The numbers are sent to peers.
type Traffic uint8

const (
	// TrafficQuiet is from a connection with few requests under way.
	TrafficQuiet Traffic = iota
	// TrafficBusy is from a connection with many requests under way, such as a pipeline.
	TrafficBusy
	// TrafficBackground is a part of a backup, a restore or other work that is not in a hurry.
	TrafficBackground
)

// Served says which clients a node or a shard has worked for in some time. The clients of peers count too.
type Served struct {
	Any   bool // quiet or busy connections
	Quiet bool // quiet connections
}

// Add notes a request.
func (s *Served) Add(t Traffic) {
	s.Any = s.Any || t != TrafficBackground
	s.Quiet = s.Quiet || t == TrafficQuiet
}
