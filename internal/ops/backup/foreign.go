package backup

import (
	"slices"
	"strings"
)

// HasSignature reports whether a file that begins with these bytes is a backup.
func HasSignature(begin []byte) bool { return strings.HasPrefix(string(begin), signature) }

// describe says why a file that begins with these bytes is no backup. It knows what programs make of the signature,
// and some other files.
func describe(begin []byte) string {
	text, name := string(begin), signature[1:len(signature)-len("\r\n\x1a\n")]
	begins := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(text, p) })
	}
	switch {
	case text == "":
		return "it is empty"
	case begins("\x89"+name+"\n", "\x89"+name+"\r\r", "\x89"+name+"\r\n\x1a\r\n", "\x89"+name+"\r\x1a"):
		return "its line endings were converted; copy it again as a binary file"
	case begins("\xef\xbb\xbf", "?"+name, name),
		begins("\xef\xbf\xbd" + name),                // the first byte is no UTF-8
		begins("\xc2\x89"+name, "\xe2\x80\xb0"+name), // it was taken for Latin-1 or Windows-1252
		begins("\x09" + name):                        // the highest bit is gone
		return "it was saved as text, which has changed its bytes; copy it again as a binary file"
	case begins("\xff\xfe", "\xfe\xff"):
		return "it was saved as UTF-16 text, as PowerShell does with '>'; name the file as an argument of dynamo backup instead"
	case begins("\x1f\x8b", "\x28\xb5\x2f\xfd", "BZh", "\xfd7zXZ", "PK\x03\x04"):
		return "it is compressed by another program; decompress it first"
	case begins("iWR5bmFtbyBiYWNr"):
		return "it is encoded in base64; decode it first"
	case begins(`{"key`):
		return "it has JSON Lines; use dynamo import"
	case strings.HasPrefix(signature, text):
		return errCut.Error()
	case strings.Trim(text, "\x00") == "":
		return "it begins with zeros; the disk or the copy has lost its contents"
	}
	return "it is not a backup of this database"
}
