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
}

// FailedKey is a key that could not be written, and why.
type FailedKey struct {
	Key       string `json:"key,omitempty"`
	KeyBase64 []byte `json:"key_base64,omitempty"` // in place of Key, if it is not UTF-8
	Row       string `json:"row,omitempty"`        // the sort key, if Key is the name of a collection
	RowBase64 []byte `json:"row_base64,omitempty"` // in place of Row, if it is not UTF-8
	Database  uint8  `json:"database,omitzero"`    // of a guarded key
	Code      string `json:"code"`
	Message   string `json:"message"`
	// Outcome is "unknown" if the key may have been written, and otherwise empty.
	Outcome string `json:"outcome,omitempty"`
}

// NewFailedKey returns the reason why a key could not be written.
func NewFailedKey(n Name, code, message string) FailedKey {
	f := FailedKey{Database: n.Database, Code: code, Message: message}
	f.Key, f.KeyBase64 = TextOrBytes(n.Key.Name())
	if n.Key.IsRow() {
		f.Row, f.RowBase64 = TextOrBytes(n.Key.SortKey())
	}
	return f
}

// TextOrBytes returns b as text if it is UTF-8, and otherwise as it is.
func TextOrBytes(b []byte) (string, []byte) {
	if utf8.Valid(b) {
		return string(b), nil
	}
	return "", b
}

// Name returns the name of the key.
func (f *FailedKey) Name() Name {
	key, sortKey := f.Key+string(f.KeyBase64), f.Row+string(f.RowBase64)
	if sortKey != "" {
		return Name{Key: RowOf([]byte(key), []byte(sortKey))}
	}
	return Name{f.Database, kvstore.NewKey(key)}
}
