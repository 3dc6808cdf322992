package httpapi

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kinds"
)

// maxShownPending limits streamGroupJSON.Oldest.
const maxShownPending = 100

// streamGroupJSON is a consumer group of a stream.
type streamGroupJSON struct {
	Name      []byte             `json:"name_base64,omitempty"` // absent if it is empty
	LastID    string             `json:"last_id"`               // of the delivered entries
	Consumers int                `json:"consumers"`
	Pending   int                `json:"pending"`          // the number of entries that were delivered, and not acknowledged
	Oldest    []pendingEntryJSON `json:"oldest,omitempty"` // the first 100 of them
}

// pendingEntryJSON is an entry of a stream that a consumer has not acknowledged.
type pendingEntryJSON struct {
	ID         string `json:"id"`
	Consumer   []byte `json:"consumer_base64,omitempty"` // absent if its name is empty
	Delivered  string `json:"delivered"`                 // the time of the latest delivery
	Deliveries int64  `json:"deliveries"`
}

// fillList sets the entries to those of a stored list.
func (c *keyContentJSON) fillList(data []byte) error {
	list, err := kinds.OpenList(data)
	if err != nil {
		return err
	}
	for rank, element := range list.Between(0, list.Len()) {
		c.Entries = append(c.Entries, keyEntryJSON{Name: []byte(strconv.Itoa(rank)), Value: element})
	}
	return nil
}

// fillStream sets the entries and groups to those of a stored stream.
func (c *keyContentJSON) fillStream(data []byte) error {
	s, err := kinds.OpenStream(data)
	if err != nil {
		return err
	}
	for rank := range s.Len() {
		entry := s.Entry(rank)
		var lines [][]byte
		for field := range slices.Chunk(entry.Fields, 2) {
			lines = append(lines, bytes.Join(field, []byte(": ")))
		}
		c.Entries = append(c.Entries, keyEntryJSON{Name: []byte(entry.ID.String()), Value: bytes.Join(lines, []byte("\n"))})
	}
	for g := range s.Groups() {
		c.Groups = append(c.Groups, groupOf(s, g))
	}
	return s.Err()
}

func groupOf(s *kinds.StoredStream, g kinds.Group) streamGroupJSON {
	out := streamGroupJSON{Name: g.Name, LastID: g.LastID.String(), Pending: s.CountPending(g.Name)}
	for range s.Consumers(g.Name) {
		out.Consumers++
	}
	for p := range s.PendingFrom(g.Name, kinds.StreamID{}) {
		if len(out.Oldest) == maxShownPending {
			break
		}
		delivered := time.UnixMilli(p.Delivered).UTC().Format(time.RFC3339Nano)
		out.Oldest = append(out.Oldest, pendingEntryJSON{ID: p.ID.String(), Consumer: p.Consumer, Delivered: delivered, Deliveries: p.Deliveries})
	}
	return out
}
