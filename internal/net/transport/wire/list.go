package wire

import (
	"cmp"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// list converts a message about a list of keys.
func (c *Encoder) list(out *peerpb.Envelope, m core.Message) {
	switch m := m.(type) {
	case *core.List:
		out.Message = &peerpb.Envelope_List{List: &peerpb.List{
			After: m.After.Bytes(), Prefix: m.Prefix, Hints: m.Hints, Data: m.Data, Collections: m.Collections,
			Keys: uint32(m.Limit.Keys), Bytes: uint32(m.Limit.Bytes), Root: encodeRoot(m.Root), Rows: encodeRowRange(m.Rows),
		}}
	case *core.Listed:
		out.Message = &peerpb.Envelope_Listed{Listed: &peerpb.Listed{
			Items: c.items(m.Items), Through: m.Through.Bytes(), Done: m.Done, Same: m.Same, Unfilled: m.Unfilled, Pause: int64(m.Pause),
		}}
	}
}

// encodeRoot returns the bytes of the root of a hash tree, and none for the zero one.
func encodeRoot(root core.TreeHash) []byte {
	if root == (core.TreeHash{}) {
		return nil
	}
	return appendHash(nil, root)
}

// rootOf is the reverse of encodeRoot.
func rootOf(b []byte) (core.TreeHash, error) {
	switch len(b) {
	case 0:
		return core.TreeHash{}, nil
	case treeHashBytes:
		return hashOf(b), nil
	}
	return core.TreeHash{}, fmt.Errorf("the root of a hash tree has %d bytes; it must have %d", len(b), treeHashBytes)
}

func list(in *peerpb.List) (core.Message, error) {
	root, rootErr := rootOf(in.Root)
	key, keyErr := after(in.After)
	options, optionsErr := listOptions(in.Prefix, in.Data, in.Keys, in.Bytes)
	options.Collections = in.Collections && in.Rows == nil
	if in.Rows != nil && optionsErr == nil {
		options.Rows, optionsErr = rowRange(in.Rows, in.Keys)
	}
	return &core.List{After: key, Hints: in.Hints, Root: root, ListOptions: options}, cmp.Or(rootErr, keyErr, optionsErr)
}

func listOptions(prefix []byte, data bool, keys, bytes uint32) (clientop.ListOptions, error) {
	switch {
	case len(prefix) > id.MaxKeyBytes:
		return clientop.ListOptions{}, fmt.Errorf("the prefix of a list has %d bytes; the limit is %d", len(prefix), id.MaxKeyBytes)
	case keys < 1 || keys > clientop.MaxListKeys || bytes < 1 || bytes > clientop.MaxListBytes:
		return clientop.ListOptions{}, fmt.Errorf("a list is limited to %d keys and %d bytes; the limits must be between 1 and %d keys and %d bytes",
			keys, bytes, clientop.MaxListKeys, clientop.MaxListBytes)
	}
	return clientop.ListOptions{Prefix: bytesOrNil(prefix), Data: data, Limit: kvstore.Limit{Keys: int(keys), Bytes: int(bytes)}}, nil
}

func listed(in *peerpb.Listed) (core.Message, error) {
	through, throughErr := after(in.Through)
	all, itemsErr := items(in.Items)
	page := clientop.Page{Items: all, Through: through, Done: in.Done}
	return &core.Listed{Same: in.Same, Unfilled: in.Unfilled, Pause: time.Duration(in.Pause), Page: page}, cmp.Or(throughErr, itemsErr)
}
