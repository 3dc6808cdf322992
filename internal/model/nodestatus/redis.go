package nodestatus

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

const (
	// RefusalsTopic is the topic of the notes about refusals.
	RefusalsTopic = "redis_refusals"
	// InspectionReason is the reason for commands that only inspect a server. They raise no alert.
	InspectionReason = "inspection"

	// maxRefusals limits the entries of a status. One node has fewer.
	maxRefusals = 128
	// maxRefusalNotes keeps the other notes in sight.
	maxRefusalNotes = 8
	// A refusal has a note for refusalShownFor. The note is urgent for refusalUrgentFor, as long as the alert fires.
	refusalShownFor  = 24 * time.Hour
	refusalUrgentFor = time.Hour
)

// RedisRefusal counts how often a command of Redis was refused for one reason, since the start of the process.
type RedisRefusal struct {
	Command  string    `json:"command"` // its name, or "other"
	Reason   string    `json:"reason"`  // such as needs_guarded_keys or undeclared_key
	Helps    string    `json:"helps"`   // database, setting or nothing
	Advice   string    `json:"advice"`  // a human-readable reason and remedy
	Count    uint64    `json:"count"`
	Last     time.Time `json:"last"`     // the time of the latest refusal
	Client   string    `json:"client"`   // the address of the client that got it
	Database int       `json:"database"` // the database that this client had selected
}

// MergeRefusals adds up the entries with the same command and reason, and returns the latest first. It changes the order of all.
func MergeRefusals(all []RedisRefusal) (merged []RedisRefusal) {
	slices.SortFunc(all, func(a, b RedisRefusal) int {
		return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(a.Command, b.Command), cmp.Compare(a.Reason, b.Reason))
	})
	for _, r := range all {
		if i := slices.IndexFunc(merged, func(m RedisRefusal) bool { return m.Command == r.Command && m.Reason == r.Reason }); i >= 0 {
			merged[i].Count += r.Count
		} else if len(merged) < maxRefusals {
			merged = append(merged, r)
		}
	}
	return merged
}

// isUrgent reports whether the alert for the refusal fires.
func (r *RedisRefusal) isUrgent(now time.Time) bool {
	return r.Reason != InspectionReason && now.Sub(r.Last) <= refusalUrgentFor
}

// addRedisRefusals adds notes about the latest refusals.
func (n *noteList) addRedisRefusals(all []RedisRefusal, now time.Time) {
	var urgent, others []Note
	for _, r := range all {
		text := fmt.Sprintf("the Redis command %s was refused %s, last at %s for %s in database %d: %s",
			r.Command, plural(r.Count, "time"), r.Last.Format(time.RFC3339), r.Client, r.Database, r.Advice)
		switch {
		case r.isUrgent(now):
			urgent = append(urgent, Note{Text: text, Urgent: true, Topic: RefusalsTopic})
		case now.Sub(r.Last) <= refusalShownFor:
			others = append(others, Note{Text: text, Topic: RefusalsTopic})
		}
	}
	// The urgent notes come first, so that the commands of a monitoring tool cannot hide those of an application.
	notes := slices.Concat(urgent, others)
	if hidden := len(notes) - maxRefusalNotes; hidden > 0 {
		text := "'dynamo status --json' shows " + plural(hidden, "more refused Redis command")
		notes = append(notes[:maxRefusalNotes], Note{Text: text, Topic: RefusalsTopic})
	}
	*n = append(*n, notes...)
}
