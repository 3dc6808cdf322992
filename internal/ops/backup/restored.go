package backup

import "unicode/utf8"

// RestorePath is the path of the HTTP API that writes the records of a block.
const RestorePath = "/v1/restore"

// Restored says what became of the keys of a backup.
type Restored struct {
	Written uint64      `json:"written"`
	Present uint64      `json:"present"` // keys that have values, and were not replaced
	Ended   uint64      `json:"ended"`   // keys whose values have ended since the backup
	Failed  []FailedKey `json:"failed"`
}

// FailedKey is a key that could not be written, and why.
type FailedKey struct {
	Key       string `json:"key,omitempty"`
	KeyBase64 []byte `json:"key_base64,omitempty"` // in place of Key, if it is not UTF-8
	Database  uint8  `json:"database,omitzero"`    // of a guarded key
	Code      string `json:"code"`
	Message   string `json:"message"`
	// Outcome is "unknown" if the key may have been written, and otherwise empty.
	Outcome string `json:"outcome,omitempty"`
}

// NewFailedKey returns the reason why a key could not be written.
func NewFailedKey(n Name, code, message string) FailedKey {
	f := FailedKey{Database: n.Database, Code: code, Message: message}
	if name := n.Key.String(); utf8.ValidString(name) {
		f.Key = name
	} else {
		f.KeyBase64 = n.Key.Bytes()
	}
	return f
}

// Name returns the bytes of the key.
func (f *FailedKey) Name() string {
	if f.KeyBase64 != nil {
		return string(f.KeyBase64)
	}
	return f.Key
}
