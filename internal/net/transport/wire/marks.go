package wire

import (
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

func sortKeysSize(keys []string) (n int) {
	for _, key := range keys {
		n += fieldBytes + len(key)
	}
	return n
}

func marksSize(marks []core.Mark) (n int) {
	for _, m := range marks {
		n += 2*fieldBytes + len(m.SortKey) + fixedBytes + varintBytes
	}
	return n
}

func encodeSortKeys(keys []string) (out [][]byte) {
	for _, key := range keys {
		out = append(out, []byte(key))
	}
	return out
}

func encodeMarks(marks []core.Mark) (out []*peerpb.RowMark) {
	for _, m := range marks {
		out = append(out, &peerpb.RowMark{SortKey: []byte(m.SortKey), Digest: m.Digest, Number: m.Number})
	}
	return out
}

func sortKeyOf(_ int, in []byte) (string, error) {
	return string(in), contract.CheckRowPart(contract.SortKey, len(in), 1)
}

func markOf(n int, in *peerpb.RowMark) (core.Mark, error) {
	key, err := sortKeyOf(n, in.SortKey)
	return core.Mark{SortKey: key, Digest: in.Digest, Number: in.Number}, err
}
