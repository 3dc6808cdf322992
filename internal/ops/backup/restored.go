package backup

import (
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// RestorePath is the path of the HTTP API that writes the records of a block.
const RestorePath = "/v1/restore"

// Restored says what became of the keys of a backup.
type Restored struct {
	Written uint64      `json:"written"`
	Present uint64      `json:"present"` // keys that have values, and were not replaced
	Expired uint64      `json:"ended"`   // keys whose values have expired since the backup
	Failed  []FailedKey `json:"failed"`
	// DifferentKeys has the present keys whose values or expiry differ from the backup. Nodes of release 0.9 omit it.
	DifferentKeys []DifferentKey `json:"different_keys,omitzero"`
}

// ListedKey is the name of a key in JSON.
type ListedKey struct {
	Key       string           `json:"key,omitempty"`
	KeyBase64 []byte           `json:"key_base64,omitempty"` // in place of Key, if it is not UTF-8
	Row       string           `json:"row,omitempty"`        // the sort key, if Key is the name of a collection
	RowBase64 []byte           `json:"row_base64,omitempty"` // in place of Row, if it is not UTF-8
	Database  kvstore.Database `json:"database,omitzero"`    // of a guarded key
}

// DifferentKey is a key that has kept other values than those of the backup.
type DifferentKey struct {
	ListedKey
	// ExpiresEarlier means that the values are the same, except that they expire earlier than in the backup.
	ExpiresEarlier bool `json:"expires_earlier,omitzero"`
}

// FailedKey is a key that could not be written, and why.
type FailedKey struct {
	ListedKey
	Code    string `json:"code"`
	Message string `json:"message"`
	// Outcome is "unknown" if the key may have been written, and otherwise empty.
	Outcome string `json:"outcome,omitempty"`
}

// NewFailedKey returns the reason why a key could not be written.
func NewFailedKey(n Name, code, message string) FailedKey {
	return FailedKey{ListedKey: n.Listed(), Code: code, Message: message}
}

// Listed returns the name for JSON.
func (n Name) Listed() ListedKey {
	k := ListedKey{Database: n.Database}
	k.Key, k.KeyBase64 = TextOrBytes(n.Key.Name())
	if n.Key.IsRow() {
		k.Row, k.RowBase64 = TextOrBytes(n.Key.SortKey())
	}
	return k
}

// TextOrBytes returns b as text if it is UTF-8, and otherwise as it is.
func TextOrBytes(b []byte) (string, []byte) {
	if utf8.Valid(b) {
		return string(b), nil
	}
	return "", b
}

// Name returns the name of the key.
func (k *ListedKey) Name() Name {
	key, sortKey := k.Key+string(k.KeyBase64), k.Row+string(k.RowBase64)
	if sortKey != "" {
		return Name{Key: RowOf([]byte(key), []byte(sortKey))}
	}
	return Name{k.Database, kvstore.NewKey(key)}
}
