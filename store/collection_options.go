package store

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// with returns the options of a range or a watch.
func (c *Collection) with(ofCall []Option) []Option { return c.withFor(clientop.OpRange, ofCall) }

// withFor returns the options of one operation.
func (c *Collection) withFor(op clientop.Op, ofCall []Option) []Option {
	return c.withOnly(func(o *options) { o.KeepFor(op) }, ofCall)
}

// withOnly returns the options of the collection that a filter leaves, and then all those of a call.
func (c *Collection) withOnly(filter Option, ofCall []Option) []Option {
	content, ofCall := box.Open(c), slices.Clone(ofCall)
	return []Option{func(o *options) {
		for _, option := range content.Options {
			option(o)
		}
		filter(o)
		usual := o.Lifetime
		for _, option := range ofCall {
			option(o)
		}
		switch { // a request cannot have both
		case usual.TTL != 0 && !o.Lifetime.Expires.Equal(usual.Expires):
			o.Lifetime.TTL = 0
		case !usual.Expires.IsZero() && o.Lifetime.TTL != usual.TTL:
			o.Lifetime.Expires = time.Time{}
		}
		o.Collection = &content.Name
	}}
}

// forTyped removes the options about siblings, which counters, sets, maps and expiries do not have.
func forTyped(o *options) { o.KeepFor(clientop.OpGetFields) }

// forWrite is for a range whose rows are deleted. It also completes the deletes that have failed on their way to W nodes.
func forWrite(o *options) { o.ForWrite = true }

// withoutOverwrite is for writes that have the context of their own read.
func withoutOverwrite(o *options) { o.Overwrite = false }
