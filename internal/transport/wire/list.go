package wire

import (
	"cmp"
	"fmt"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
)

// list converts a message about a list of keys.
func (c *Encoder) list(out *dynamov1.Envelope, m core.Message) {
	switch m := m.(type) {
	case *core.List:
		var root []byte
		if m.Root != (core.TreeHash{}) {
			root = appendHash(nil, m.Root)
		}
		out.Message = &dynamov1.Envelope_List{List: &dynamov1.List{
			After: m.After.Bytes(), Prefix: m.Prefix, Hints: m.Hints, Data: m.Data,
			Keys: uint32(m.Limit.Keys), Bytes: uint32(m.Limit.Bytes), Root: root,
		}}
	case *core.Listed:
		out.Message = &dynamov1.Envelope_Listed{Listed: &dynamov1.Listed{
			Items: c.items(m.Items), Through: m.Through.Bytes(), Done: m.Done, Same: m.Same,
		}}
	}
}

func list(in *dynamov1.List) (core.Message, error) {
	key, err := after(in.After)
	switch {
	case err != nil:
		return nil, err
	case len(in.Prefix) > id.MaxKeyBytes:
		return nil, fmt.Errorf("the prefix of a list has %d bytes; the limit is %d", len(in.Prefix), id.MaxKeyBytes)
	case in.Keys < 1 || in.Keys > core.MaxListKeys || in.Bytes < 1 || in.Bytes > core.MaxListBytes:
		return nil, fmt.Errorf("a list is limited to %d keys and %d bytes; the limits must be between 1 and %d keys and %d bytes",
			in.Keys, in.Bytes, core.MaxListKeys, core.MaxListBytes)
	case len(in.Root) != 0 && len(in.Root) != treeHashBytes:
		return nil, fmt.Errorf("the root of a hash tree has %d bytes; it must have %d", len(in.Root), treeHashBytes)
	}
	var root core.TreeHash
	if len(in.Root) > 0 {
		root = hashOf(in.Root)
	}
	return &core.List{After: key, Hints: in.Hints, Root: root, ListOptions: core.ListOptions{
		Prefix: bytesOrNil(in.Prefix), Data: in.Data, Limit: core.Limit{Keys: int(in.Keys), Bytes: int(in.Bytes)},
	}}, nil
}

func listed(in *dynamov1.Listed) (core.Message, error) {
	through, throughErr := after(in.Through)
	all, itemsErr := items(in.Items)
	return &core.Listed{Same: in.Same, Page: core.Page{Items: all, Through: through, Done: in.Done}}, cmp.Or(throughErr, itemsErr)
}
