package keyfile

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
)

// decodeText returns the text of a file in UTF-8, or in UTF-16 with a byte order mark.
func decodeText(b []byte) (string, error) {
	text, err := textfile.Decode(b)
	if err != nil && len(b) <= 2*KeyBytes { // too short for a key in UTF-16
		return "", fmt.Errorf("it has %d bytes and is not text; a binary key has exactly %d, without a line ending", len(b), KeyBytes)
	}
	return text, err
}
