package version

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

func TestTokenRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		key := rapid.SliceOfN(rapid.Byte(), 1, 20).Draw(t, "key")
		c := NewContext(key, genClock(t))
		token := c.Token()
		got, err := ParseContext(token)
		if err != nil || !got.Clock.Equal(c.Clock) || got.key != c.key || got.Token() != token {
			t.Fatalf("the token of %v is parsed as %v, %v", c, got, err)
		}
		binary := c.AppendBinary([]byte("before"))
		if again, err := DecodeContext(binary[len("before"):]); err != nil || again.Token() != token {
			t.Fatalf("the binary form of %v is decoded as %v, %v", c, again, err)
		}
		if err := got.For(xxhash.Sum64(key)); err != nil {
			t.Fatal(err)
		}
		if err := got.For(xxhash.Sum64(append(key, 'x'))); !errors.Is(err, ErrContextKey) {
			t.Fatalf("For another key: %v, want ErrContextKey", err)
		}
	})
}

func TestZeroContext(t *testing.T) {
	var c Context
	if !c.IsZero() || c.For(7) != nil {
		t.Error("the zero Context belongs to a key")
	}
	if NewContext([]byte("k"), Clock{}).IsZero() {
		t.Error("the context of a key that was never written is the zero Context")
	}
	if got, err := ParseContext(c.Token()); err != nil || !got.IsZero() {
		t.Errorf("the token of the zero Context is parsed as %v, %v", got, err)
	}
}

// TestLongestToken parses a token with the longest node IDs and counters, and with four times as many
// clock entries as a put may have. Clients must still be able to delete such a key.
func TestLongestToken(t *testing.T) {
	vector := make([]Dot, 4*id.MaxClockEntries)
	for i := range vector {
		node := fmt.Sprintf("%0*d", id.MaxNodeBytes, i)
		vector[i] = Dot{Actor{id.Node(node), Epoch{^uint64(0), ^uint64(0)}}, MaxContextCounter}
	}
	token := NewContext([]byte("k"), mustClock(t, vector, nil)).Token()
	t.Logf("%d characters", len(token))
	if _, err := ParseContext(token); err != nil {
		t.Error(err)
	}
}

// tokenOf returns a token with these bytes and a correct checksum.
func tokenOf(b []byte) string {
	b = binary.LittleEndian.AppendUint32(bytes.Clone(b), uint32(xxhash.Sum64(b)))
	return base64.RawURLEncoding.EncodeToString(b)
}

func TestParseContextErrors(t *testing.T) {
	good := NewContext([]byte("k"), DotClock(dot("a1", 1))).Token()
	raw, err := base64.RawURLEncoding.DecodeString(good)
	if err != nil {
		t.Fatal(err)
	}
	body := raw[:len(raw)-tokenTail]
	high := NewContext([]byte("k"), DotClock(dot("a1", MaxContextCounter+1))).Token()
	next := append([]byte{countsVersion + 1}, body[1:]...)
	for name, tc := range map[string]struct{ token, want string }{
		"empty":            {"", "0 bytes; too short"},
		"too short":        {tokenOf(body[:tokenHead-1]), "too short"},
		"too long":         {strings.Repeat("A", id.MaxContextBytes+1), "524289 characters; at most 524288"},
		"not base64":       {good[:5] + "!" + good[6:], "not base64url"},
		"padding":          {good + "=", "not base64url"},
		"line break":       {good[:5] + "\n" + good[5:], "line break"},
		"cut short":        {good[:len(good)-2], "checksum"},
		"changed":          {"B" + good[1:], "version 5"},
		"flipped":          {good[:8] + "_" + good[9:], "checksum"},
		"other version":    {tokenOf(next), "version 3; only 1 and 2"},
		"no clock":         {tokenOf(body[:tokenHead]), "malformed clock: format version"},
		"invalid clock":    {tokenOf(body[:len(body)-1]), "malformed clock"},
		"trailing garbage": {tokenOf(append(bytes.Clone(body), 0)), "1 bytes after the clock"},
		"counter too high": {high, "at most 4611686018427387904"},
	} {
		if c, err := ParseContext(tc.token); !errors.Is(err, ErrContextMalformed) || !strings.Contains(err.Error(), tc.want) || !c.IsZero() {
			t.Errorf("%s: %v, %v; want an error with %q", name, c, err, tc.want)
		}
	}
}

func TestDecodeContextErrors(t *testing.T) {
	good := NewContext([]byte("k"), Clock{}).AppendBinary(nil)
	changed := bytes.Clone(good)
	changed[3]++
	for name, b := range map[string][]byte{
		"empty": nil, "cut short": good[:len(good)-1], "trailing byte": append(bytes.Clone(good), 0),
		"changed": changed, "too long": make([]byte, maxBinary+1),
	} {
		if c, err := DecodeContext(b); !errors.Is(err, ErrContextMalformed) || !c.IsZero() {
			t.Errorf("%s: %v, %v", name, c, err)
		}
	}
}

// TestUnusedBits changes the bits of the last character that base64 does not use. The token must then
// be invalid, so that each context has only one token.
func TestUnusedBits(t *testing.T) {
	token := NewContext([]byte("k"), Clock{}).Token()
	last := strings.IndexByte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_", token[len(token)-1])
	if len(token)%4 == 0 {
		t.Fatalf("a token of %d characters has no unused bits", len(token))
	}
	other := token[:len(token)-1] + string("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"[last|1])
	if c, err := ParseContext(other); !errors.Is(err, ErrContextMalformed) {
		t.Errorf("a token with changed bits is parsed as %v, %v", c, err)
	}
}
