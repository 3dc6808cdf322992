package encrypted

import (
	"fmt"

	"github.com/tink-crypto/tink-go/v2/daead/subtle"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// keyOverhead is how much longer an encrypted key is.
const keyOverhead = 16

// keyCipher encrypts the keys of the store. The key of the cipher never changes, because
// equal keys must stay equal.
type keyCipher struct{ siv *subtle.AESSIV }

func newKeyCipher(secret []byte) (keyCipher, error) {
	siv, err := subtle.NewAESSIV(secret)
	return keyCipher{siv}, err
}

// seal returns the key under which the engine stores a key. It may share its memory.
func (c keyCipher) seal(key []byte) []byte {
	n := kvstore.HeaderLen(key)
	if n == len(key) {
		return key
	}
	rest, err := c.siv.EncryptDeterministically(key[n:], key[:n])
	if err != nil {
		panic(err) // only for keys of many gigabytes
	}
	return append(append(make([]byte, 0, n+len(rest)), key[:n]...), rest...)
}

// open is the inverse of seal.
func (c keyCipher) open(stored []byte) ([]byte, error) {
	n := kvstore.HeaderLen(stored)
	if n == len(stored) {
		return stored, nil
	}
	rest, err := c.siv.DecryptDeterministically(stored[n:], stored[:n])
	if err != nil {
		return nil, fmt.Errorf("%w: a key cannot be decrypted, so it was changed: %x", storage.ErrDamaged, stored)
	}
	return append(append(make([]byte, 0, n+len(rest)), stored[:n]...), rest...), nil
}

// bounds returns the range of stored keys that has all keys of [from, to). At both ends it
// has all keys with the same header, because the engine has them in another order.
func bounds(from, to []byte) (start, end []byte) {
	start, end = from[:kvstore.HeaderLen(from)], to
	if n := kvstore.HeaderLen(to); n < len(to) {
		end = successor(to[:n])
	}
	return start, end
}

// successor returns the first key behind all keys with a prefix, or nil if there is none.
func successor(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			next := append([]byte(nil), prefix[:i+1]...)
			next[i]++
			return next
		}
	}
	return nil
}
