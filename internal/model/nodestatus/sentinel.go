package nodestatus

import "time"

// switchShownFor is how long the notes mention a switch.
const switchShownFor = 10 * time.Minute

// SentinelSwitch says that a master name of Redis Sentinel has moved to another node.
type SentinelSwitch struct {
	Name string    `json:"name"` // the master name
	From string    `json:"from"` // the node that had the name
	To   string    `json:"to"`   // the node that got it
	At   time.Time `json:"at"`   // when this node announced the switch
}

// addSentinelSwitches adds a note about the latest switch of each name.
func (n *noteList) addSentinelSwitches(latestFirst []SentinelSwitch, now time.Time) {
	seen := map[string]bool{}
	for _, s := range latestFirst {
		n.when(!seen[s.Name] && now.Sub(s.At) <= switchShownFor,
			"Sentinel moved the name %s from %s to %s at %s", s.Name, s.From, s.To, s.At.Format(time.RFC3339))
		seen[s.Name] = true
	}
}
