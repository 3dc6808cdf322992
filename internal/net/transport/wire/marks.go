package wire

import (
	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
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

func encodeMarks(marks []core.Mark) (out []*dynamov1.RowMark) {
	for _, m := range marks {
		out = append(out, &dynamov1.RowMark{SortKey: []byte(m.SortKey), Digest: m.Digest, Number: m.Number})
	}
	return out
}

func sortKeyOf(_ int, in []byte) (string, error) {
	return string(in), contract.CheckRowPart(contract.SortKey, len(in), 1)
}

func markOf(n int, in *dynamov1.RowMark) (core.Mark, error) {
	key, err := sortKeyOf(n, in.SortKey)
	return core.Mark{SortKey: key, Digest: in.Digest, Number: in.Number}, err
}
