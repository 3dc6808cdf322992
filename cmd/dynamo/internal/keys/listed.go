package keys

import (
	"cmp"
	"strings"
)

// listedKey is a key in a list, as JSON. Only one of the first two fields is set, and the others only with --values.
type listedKey struct {
	Key       string `json:"key,omitempty"`
	KeyBase64 []byte `json:"key_base64,omitempty"`

	Type   string        `json:"type,omitempty"`
	Values []listedValue `json:"values,omitempty"`
	parts
	Context string `json:"context,omitempty"`
	Version string `json:"version,omitempty"` // of a guarded key
	Expires string `json:"expires,omitempty"` // of the whole key
	Omitted bool   `json:"omitted,omitempty"` // the content is too large for a list, or is a guarded set or map
}

// listedValue is a sibling of a listed key. Only one of the first two fields is set.
type listedValue struct {
	Value       *string `json:"value,omitempty"`
	ValueBase64 []byte  `json:"value_base64,omitempty"`
	Timestamp   string  `json:"timestamp,omitempty"`
	Expires     string  `json:"expires,omitempty"`
}

// name returns the key.
func (k *listedKey) name() string { return cmp.Or(k.Key, string(k.KeyBase64)) }

// line returns the key as text, and its type and content if the list has them.
func (k *listedKey) line() string {
	key := keyText(k.name())
	switch {
	case k.Omitted:
		return key + "\t" + k.Type + " (omitted)"
	case k.Type == "":
		return key
	}
	cells := []string{key, k.Type}
	for _, v := range k.Values {
		value := string(v.ValueBase64)
		if v.Value != nil {
			value = *v.Value
		}
		cells = append(cells, keyText(value))
	}
	return strings.Join(append(cells, k.items("=")...), "\t")
}
