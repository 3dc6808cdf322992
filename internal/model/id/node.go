package id

import (
	"fmt"
	"unicode/utf8"
)

// MaxNodeBytes is the maximum length of a node ID. Each clock entry and each message has node
// IDs.
const MaxNodeBytes = 64

// Node is the ID of a node. It is unique in the cluster and stays the same over restarts. It has
// 1 to MaxNodeBytes characters of A-Z a-z 0-9 . _ - and never a '~', because actors are printed
// as node~epoch.
type Node string

// ParseNode returns s as a node ID, or an error if it is not valid.
func ParseNode(s string) (Node, error) {
	if s == "" {
		return "", fmt.Errorf("node ID is empty; use 1 to %d characters of A-Z a-z 0-9 . _ -", MaxNodeBytes)
	}
	if len(s) > MaxNodeBytes {
		return "", fmt.Errorf("node ID has %d characters; at most %d are allowed", len(s), MaxNodeBytes)
	}
	for _, r := range s {
		if r >= utf8.RuneSelf || !isIDByte(byte(r)) {
			return "", fmt.Errorf("node ID %q has the character %q; only A-Z a-z 0-9 . _ - are allowed", s, r)
		}
	}
	return Node(s), nil
}

// isIDByte reports whether node IDs and request IDs may have the character b.
func isIDByte(b byte) bool {
	switch {
	case b >= 'a' && b <= 'z', b >= 'A' && b <= 'Z', b >= '0' && b <= '9':
		return true
	}
	return b == '.' || b == '_' || b == '-'
}
