// Package textfile reads text files as editors and shells save them.
package textfile

import (
	"bytes"
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

// FromUTF16 returns the text of a file in UTF-16 with a byte order mark, as PowerShell writes it. It returns
// false for any other file.
func FromUTF16(raw []byte) (text string, ok bool) {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(raw, []byte("\xff\xfe")):
		order = binary.LittleEndian
	case bytes.HasPrefix(raw, []byte("\xfe\xff")):
		order = binary.BigEndian
	default:
		return "", false
	}
	units := make([]uint16, len(raw)/2-1)
	for i := range units {
		units[i] = order.Uint16(raw[2+2*i:])
	}
	return string(utf16.Decode(units)), true
}

// ToUTF8 returns the text of a file. It removes a byte order mark, and converts UTF-16.
func ToUTF8(raw []byte) string {
	if text, ok := FromUTF16(raw); ok {
		return text
	}
	return strings.TrimPrefix(string(raw), "\ufeff")
}
