package replica

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// maxOwners limits the owners of a hint. Each member of the cluster may have owned the
// partition in some layout.
const maxOwners = id.MaxMembers

// The flags of an owner in a stored hint.
const (
	ownerData   = 1 << 0
	ownerMarked = 1 << 1
)

// appendOwners appends the encoding of owners to b.
func appendOwners(b []byte, owners []clientop.HintOwner) []byte {
	b = binary.AppendUvarint(b, uint64(len(owners)))
	for i := range owners {
		o := &owners[i]
		b = append(b, byte(len(o.Node))) // at most id.MaxNodeBytes
		b = append(b, o.Node...)
		flags := byte(0)
		if o.Data {
			flags |= ownerData
		}
		if o.Since != 0 {
			flags |= ownerMarked
		}
		b = append(b, flags)
		if o.Since != 0 {
			b = binary.BigEndian.AppendUint64(b, uint64(o.Since))
		}
	}
	return b
}

// decodeOwners decodes the owners at the start of b. There must be at least one. They
// must be sorted by node, without duplicates.
func decodeOwners(b []byte) (owners []clientop.HintOwner, rest []byte, err error) {
	count, n := binary.Uvarint(b)
	if n <= 0 || count < 1 || count > maxOwners || n > 1 && b[n-1] == 0 {
		return nil, nil, fmt.Errorf("stored hint has a damaged number of owners; 1 to %d are allowed", maxOwners)
	}
	b = b[n:]
	for range count {
		var o clientop.HintOwner
		if o, b, err = decodeOwner(b); err != nil {
			return nil, nil, err
		}
		if len(owners) > 0 && owners[len(owners)-1].Node >= o.Node {
			return nil, nil, fmt.Errorf("stored hint has owner %s not after %s", o.Node, owners[len(owners)-1].Node)
		}
		owners = append(owners, o)
	}
	return owners, b, nil
}

func decodeOwner(b []byte) (o clientop.HintOwner, rest []byte, err error) {
	name, b, ok := cutName(b)
	if !ok || len(b) == 0 {
		return o, nil, fmt.Errorf("stored hint ends within its owners")
	}
	if o.Node, err = id.ParseNode(name); err != nil {
		return o, nil, fmt.Errorf("stored hint: %w", err)
	}
	flags, b := b[0], b[1:]
	if flags == 0 || flags&^(ownerData|ownerMarked) != 0 {
		return o, nil, fmt.Errorf("stored hint has unknown flags %#x for %s", flags, o.Node)
	}
	o.Data = flags&ownerData != 0
	if flags&ownerMarked == 0 {
		return o, b, nil
	}
	if len(b) < 8 {
		return o, nil, fmt.Errorf("stored hint ends within the marker of %s", o.Node)
	}
	if o.Since = int64(binary.BigEndian.Uint64(b)); o.Since == 0 {
		return o, nil, fmt.Errorf("stored hint has a marker of %s without a time", o.Node)
	}
	return o, b[8:], nil
}

// cutName returns the name at the start of b, which follows a byte with its length.
func cutName(b []byte) (name string, rest []byte, ok bool) {
	if len(b) == 0 || len(b) <= int(b[0]) {
		return "", nil, false
	}
	end := 1 + int(b[0])
	return string(b[1:end]), b[end:], true
}

// findOwner returns the index of n in owners, or the index at which to insert it.
func findOwner(owners []clientop.HintOwner, n id.Node) (i int, found bool) {
	return slices.BinarySearchFunc(owners, n, func(o clientop.HintOwner, n id.Node) int { return cmp.Compare(o.Node, n) })
}

// withOwner returns a copy of owners with a changed entry for n. An entry that has
// neither data nor a marker after the change is removed.
func withOwner(owners []clientop.HintOwner, n id.Node, change func(o *clientop.HintOwner)) []clientop.HintOwner {
	out := slices.Clone(owners)
	i, found := findOwner(out, n)
	if !found {
		out = slices.Insert(out, i, clientop.HintOwner{Node: n})
	}
	change(&out[i])
	if !out[i].Data && out[i].Since == 0 {
		out = slices.Delete(out, i, i+1)
	}
	return out
}

// areValidOwners reports whether owners may be stored in a hint.
func areValidOwners(owners []clientop.HintOwner) bool {
	for i, o := range owners {
		if !o.Data && o.Since == 0 || i > 0 && owners[i-1].Node >= o.Node {
			return false
		}
	}
	return len(owners) <= maxOwners
}

// hasDataFor reports whether the siblings of a hint are for each of the nodes.
func hasDataFor(owners []clientop.HintOwner, nodes []id.Node) bool {
	return !slices.ContainsFunc(nodes, func(n id.Node) bool {
		i, found := findOwner(owners, n)
		return !found || !owners[i].Data
	})
}
