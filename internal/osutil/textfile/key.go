package textfile

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// KeyBytes is the length of the keys that DecodeKey decodes.
const KeyBytes = 32

// DecodeKey decodes a key in hexadecimal digits, or in base64 of any kind. Its errors never show a part of the text.
func DecodeKey(text string) (key [KeyBytes]byte, err error) {
	b, err := hex.DecodeString(text)
	if errors.Is(err, hex.ErrLength) { // 43 digits would also be a key in base64
		return key, fmt.Errorf("the key has %d hexadecimal digits instead of %d, so it may be truncated", len(text), 2*KeyBytes)
	}
	if err != nil {
		standard := strings.NewReplacer("-", "+", "_", "/").Replace(strings.TrimRight(text, "="))
		b, err = base64.RawStdEncoding.DecodeString(standard)
	}
	if err != nil {
		return key, errors.New("the key is neither in hexadecimal digits nor in base64")
	}
	if len(b) != KeyBytes {
		return key, fmt.Errorf("the key has %d bytes", len(b))
	}
	return [KeyBytes]byte(b), nil
}
