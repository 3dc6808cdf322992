package lab

import "github.com/dynamo-kv/dynamo/internal/testkit/bug"

// Scene is a step of the tour.
type Scene struct {
	Title   string `json:"title"`
	Text    string `json:"text"` // two sentences
	Script  string `json:"script"`
	Routine bool   `json:"routine"` // it shows routine messages
}

// Tour returns the tour through the ideas of Dynamo. With five nodes, n4, n3 and n5 own the key cart, and n1 and n2
// are its fallbacks.
func Tour() []Scene {
	return []Scene{
		{
			Title: "Partitions",
			Text: "The hash of a key falls into one of 16 partitions, which are the outer band. " +
				"Three nodes own each partition, so different keys are stored on different nodes.",
			Script: "put alice n4 cart tea; wait 1s; put alice n1 profile Alice; wait 1s; put alice n1 order paid; wait 1s",
		},
		{
			Title: "Preference lists",
			Text: "Each partition has a list of all nodes: its three owners first, then the fallbacks. " +
				"Any node takes a request, and one that does not own the key forwards a write to an owner.",
			Script: "put alice n2 cart tea; wait 1s; get bob n1 cart; wait 1s",
		},
		{
			Title: "Vector clocks",
			Text: "Each version has a dot, which names a node and a counter, and each copy has a clock of the dots that it has seen. " +
				"Bob reads before he writes, so his write covers Alice's dot and replaces her value.",
			Script: `put alice n4 cart tea; wait 1s; get bob n3 cart; wait 1s; put bob n3 cart "tea, milk"; wait 1s`,
		},
		{
			Title: "Siblings",
			Text: "Alice and Bob write without having seen each other's value, so the nodes keep both as siblings. " +
				"Carol reads both and writes what she has merged, which replaces them.",
			Script: `put alice n4 cart tea; put bob n3 cart milk; wait 2s; get carol n5 cart; wait 2s
				put carol n5 cart "tea, milk"; wait 1s`,
		},
		{
			Title: "N, R and W",
			Text: "Of the N=3 owners, W=2 must store a write and R=2 must answer a read, so a strict read meets each acknowledged write. " +
				"One owner may be down, but with two down a strict write fails.",
			Script: `kill n5; put alice n4 cart tea strict; wait 2s; get bob n3 cart strict; wait 1s
				kill n3; put bob n4 cart milk strict; wait 3s`,
		},
		{
			Title: "Sloppy quorums and hints",
			Text: "With two owners down, fallbacks store the write as hints and vote in their place, so it succeeds. " +
				"When the owners are back, the fallbacks deliver their hints and remove them.",
			Script: "kill n3; kill n5; wait 15s; put alice n4 cart tea; wait 3s; start n3; start n5; wait 6s",
		},
		{
			Title: "Read repair",
			Text: "n5 returns to an older copy of its disk, which still has tea. " +
				"A read that asks it returns milk, whose clock covers tea, and then sends milk to n5.",
			Script: `put alice n4 cart tea; wait 1s; snapshot n5; put alice n4 cart milk; wait 1s
				revert n5; wait 2s; get bob n4 cart r=3; wait 1s`,
		},
		{
			Title: "Hash trees",
			Text: "n5 misses a write again, but this time nobody reads the key. " +
				"Owners compare hash trees about once a minute, follow the branches that differ, and exchange only these keys.",
			Script:  "snapshot n5; put alice n4 cart tea; wait 1s; revert n5; wait 70s",
			Routine: true,
		},
		{
			Title: "Gossip and phi",
			Text: "Nodes gossip their heartbeats each second, and each computes phi, which grows the more unusual a peer's silence is. " +
				"At phi 5 it suspects the peer, at 8 it takes it for dead, and no leader has to agree.",
			Script:  "wait 12s; kill n2; wait 12s; start n2; wait 3s",
			Routine: true,
		},
		{
			Title: "Tombstones",
			Text: "A delete writes a tombstone, because an owner that has missed it would otherwise bring the value back. " +
				"The owners remove the tombstone when all nodes have confirmed twice, seven minutes apart, that nobody has the value.",
			Script: "put alice n4 cart tea; wait 1s; delete alice n4 cart; wait 1s; get bob n3 cart; wait 8m",
		},
	}
}

// Challenge asks to lose or revive a value without a rule.
type Challenge struct {
	Title string  `json:"title"`
	Bug   bug.Bug `json:"bug"`
	Goal  string  `json:"goal"` // the kind of Finding
	Nodes int     `json:"nodes"`
	// Steps reach the goal if the rule is off. If it is on, they break no promise.
	Steps string `json:"steps"`
}

// Challenges returns the challenges, the easiest first.
func Challenges() []Challenge {
	return []Challenge{
		{
			"Acknowledge too early", "skip-fsync-wait", "lost", 3,
			`slow n1 10s; slow n2 10s; slow n3 10s; put alice n1 cart tea; wait 200ms
			kill n1; kill n2; kill n3; wait 2s; check`,
		},
		{
			"Delete an unseen value", "context-covers-unseen", "lost", 3,
			"put alice n1 cart tea; wait 1s; put bob n1 cart milk; wait 1s; delete bob n1 cart; wait 1s; check",
		},
		{
			"Give two values one dot", "equal-dots", "lost", 3,
			"put alice n1 cart tea; wait 1s; put alice n1 cart coffee; wait 1s; put bob n1 cart milk; wait 1s; check",
		},
		{
			"Read what no disk has", "read-undurable", "lost", 3,
			`isolate n1; slow n1 10s; put alice n1 cart tea; wait 100ms; get bob n1 cart r=1; wait 100ms
			kill n1; wait 3s; check`,
		},
		{
			"Let a hint expire", "hints-expire", "lost", 5,
			"isolate n1; wait 15s; put alice n1 cart tea w=1; wait 15s; check",
		},
		{
			"Drop a hint on its way", "hint-without-ack", "lost", 5,
			"isolate n1; put alice n1 cart tea w=1; wait 15s; check",
		},
		{
			"Let a delete overtake its value", "context-not-joined", "revived", 3,
			"isolate n3; put alice n1 cart tea; wait 1s; delete alice n3 cart w=1; wait 3s; check",
		},
		{
			"Acknowledge a duplicate", "noop-at-once", "lost", 3,
			`isolate n3; slow n2 10s; put alice n1 cart tea; wait 500ms
			kill n2; wipe n1; wait 3s; check`,
		},
		{
			"Count again from an old disk", "continue-epoch", "lost", 3,
			`put alice n1 cart tea; wait 1s; snapshot n1; put alice n1 cart coffee; wait 1s; put alice n1 cart cocoa; wait 1s
			isolate n1; revert n1; wait 2s; put bob n1 cart milk w=1; wait 3s; check`,
		},
		{
			"Restore an old disk", "serve-old-disk", "revived", 3,
			`put alice n1 cart tea; wait 1s; snapshot n3; delete alice n1 cart; wait 8m
			isolate n3; revert n3; wait 2s; get bob n3 cart r=1; wait 3s; check`,
		},
		{
			"Remove a tombstone while an owner is down", "reap-without-silent", "revived", 3,
			`put alice n1 cart tea; wait 1s; isolate n3; delete alice n1 cart; wait 100ms
			kill n1; kill n3; connect n3; start n1; wait 10m; start n3; wait 5s; check`,
		},
		{
			"Remove a tombstone while a hint waits", "reap-without-others", "revived", 5,
			`kill n5; wait 15s; put alice n4 cart tea w=3; wait 1s; kill n1; start n5; wait 5s
			delete alice n4 cart; wait 8m; start n1; wait 5s; check`,
		},
	}
}
