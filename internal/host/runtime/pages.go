package runtime

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// spanBits divides the ring into the spans for which a shard knows the latest write.
	spanBits = 12

	// maxPages and maxPageBytes limit all prefetched pages of a shard. Above them, the oldest pages are dropped.
	maxPages     = 32
	maxPageBytes = 2 << 20
)

// page is the result of a prefetched scan. The engine's cache is no substitute: it drops blocks that were read only once, so the
// loop would decompress them again.
type page struct {
	from, to []byte
	limit    kvstore.Limit // without Borrows

	pairs []pair
	next  []byte
	bytes int

	durable uint64 // shardStore.durable before the scan
	damages uint64 // pages.damages before the scan
}

type pair struct{ key, value []byte }

// replay is Store.Scan for the page's range.
func (p *page) replay(f func(key, value []byte) bool) (next []byte) {
	for i, pair := range p.pairs {
		if !f(pair.key, pair.value) && i+1 < len(p.pairs) {
			return p.pairs[i+1].key
		}
	}
	return p.next
}

// pages has the prefetched scans of ordinary and guarded keys until they are used.
type pages struct {
	// written has the latest batch that wrote a key of each span. Only the shard's loop uses it.
	written [1 << spanBits]uint64
	// damages counts the reports of lost records. A page from before a report may still have these records.
	damages atomic.Uint64

	mu    sync.Mutex // guards the fields below
	kept  []*page    // the oldest one first
	bytes int
}

// spanOf returns the span of a store key, or of the bound of a range. ok is false for other records than those of keys.
func spanOf(key []byte) (span int, ok bool) {
	at, ok := kvstore.PositionOf(key)
	return int(at >> (64 - spanBits)), ok
}

// noteWrite records that a batch writes a key.
func (ps *pages) noteWrite(batch uint64, key []byte) {
	if span, ok := spanOf(key); ok {
		ps.written[span] = batch
	}
}

// isCurrent reports whether the engine would still return the same page.
func (ps *pages) isCurrent(p *page) bool {
	end := p.to
	if p.next != nil {
		end = p.next
	}
	first, _ := spanOf(p.from)
	last, ok := spanOf(end)
	if !ok || end[0] != p.from[0] { // the range ends with the ring
		last = len(ps.written) - 1
	}
	return first <= last && slices.Max(ps.written[first:last+1]) <= p.durable && p.damages == ps.damages.Load()
}

func (ps *pages) put(p *page) {
	ps.take(p.from, p.to, p.limit) // an earlier one that was never used
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.kept = append(ps.kept, p)
	ps.bytes += p.bytes
	for len(ps.kept) > maxPages || ps.bytes > maxPageBytes {
		ps.remove(0)
	}
}

// take removes and returns the page of a scan. It returns nil if there is none.
func (ps *pages) take(from, to []byte, limit kvstore.Limit) *page {
	limit.Borrows = false
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for i, p := range ps.kept {
		if p.limit == limit && bytes.Equal(p.from, from) && bytes.Equal(p.to, to) {
			ps.remove(i)
			return p
		}
	}
	return nil
}

func (ps *pages) remove(i int) {
	ps.bytes -= ps.kept[i].bytes
	ps.kept = slices.Delete(ps.kept, i, i+1)
}

// keepPage scans the engine, and keeps the result for Scan.
func (s *shardStore) keepPage(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) (next []byte, err error) {
	if _, ok := spanOf(from); !ok {
		return s.scan(from, to, limit, f)
	}
	limit.Borrows = false
	p := &page{from: from, to: to, limit: limit, durable: s.durable.Load(), damages: s.pages.damages.Load()}
	p.next, err = s.scan(from, to, limit, func(key, value []byte) bool {
		p.pairs = append(p.pairs, pair{key, value})
		p.bytes += len(key) + len(value) + recordOverhead
		return true
	})
	if err != nil {
		return nil, err
	}
	next = p.replay(f)
	s.pages.put(p)
	return next, nil
}
