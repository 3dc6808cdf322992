package sizes

import "github.com/dynamo-kv/dynamo/internal/model/kvstore"

// Path is the route of the HTTP API that answers with a Report.
const Path = "/v1/sizes"

// The default and the largest length of the lists in a Report.
const (
	DefaultLimit = 20
	MaxLimit     = 1000
)

// The kinds of keys.
const (
	Ordinary = "ordinary"
	Guarded  = "guarded"
	Rows     = "rows"
)

// Report has the sizes of the keys and rows with a prefix.
type Report struct {
	Exact     bool     `json:"exact"`              // every key was counted; otherwise keys and bytes are estimates
	ShareRead float64  `json:"share_read"`         // the share of the keys that the figures are based on, from 0 to 1
	Total     Usage    `json:"total"`              // all keys and rows that exist
	Prefixes  []Prefix `json:"prefixes"`           // those with the most bytes, largest first
	Other     Usage    `json:"other"`              // the part of Total that is not in Prefixes
	Deleted   Usage    `json:"deleted"`            // ordinary keys and rows that are deleted or expired, but still stored; not in Total
	Largest   []Key    `json:"largest"`            // the largest keys and rows that were seen, largest first
	Warnings  []string `json:"warnings,omitempty"` // what could not be read, as human-readable text
	Cursor    string   `json:"cursor,omitempty"`   // with all=true: asks for the next page; absent in the last one
}

// Usage is the disk space that some keys or rows use.
type Usage struct {
	Keys            uint64 `json:"keys"`
	Bytes           uint64 `json:"bytes"` // of names, values and versions, in one replica and before compression
	KeysWithoutTTL  uint64 `json:"keys_without_ttl"`
	BytesWithoutTTL uint64 `json:"bytes_without_ttl"`
	KeysRead        uint64 `json:"keys_read"` // on which the figures are based; an estimate from a few keys is rough
}

// Prefix is the disk space of the keys of one kind that have the same next part in their names.
type Prefix struct {
	Prefix       string           `json:"prefix,omitempty"`        // for keys without a further part, the prefix of the request
	PrefixBase64 []byte           `json:"prefix_base64,omitempty"` // instead of prefix, if that is not UTF-8
	Kind         string           `json:"kind"`                    // ordinary, guarded or rows
	Database     kvstore.Database `json:"database,omitempty"`      // of guarded keys
	Usage
}

// Name returns the prefix.
func (p *Prefix) Name() string { return p.Prefix + string(p.PrefixBase64) }

// Key is the size of one key or row.
type Key struct {
	Key       string           `json:"key,omitempty"`        // for a row, the name of its collection
	KeyBase64 []byte           `json:"key_base64,omitempty"` // instead of key, if that is not UTF-8
	Row       string           `json:"row,omitempty"`        // the sort key of a row
	RowBase64 []byte           `json:"row_base64,omitempty"` // instead of row, if that is not UTF-8
	Kind      string           `json:"kind"`                 // ordinary, guarded or rows
	Database  kvstore.Database `json:"database,omitempty"`   // of a guarded key
	Type      string           `json:"type"`                 // value, set, map, sorted set, list or stream
	Bytes     uint64           `json:"bytes"`
	HasTTL    bool             `json:"has_ttl"`
}

// Name returns the key, or the collection of a row.
func (k *Key) Name() string { return k.Key + string(k.KeyBase64) }

// SortKey returns the sort key of a row.
func (k *Key) SortKey() string { return k.Row + string(k.RowBase64) }
