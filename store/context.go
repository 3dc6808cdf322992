package store

import (
	"cmp"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/box"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Context covers the values of a key that a client has seen. Reads and writes return it. A
// later write of the same key with this context replaces exactly these values. A Context is
// opaque, immutable and safe for concurrent use. A nil Context covers no values.
type Context struct{ contextBox }

// Token returns the context as text that is safe in a URL or a header, or "" if c is nil. The
// header Dynamo-Context of the HTTP API has the same text.
func (c *Context) Token() string {
	if c == nil {
		return ""
	}
	return box.Content(c.contextBox).Token()
}

// String returns the token.
func (c *Context) String() string { return c.Token() }

// MarshalText returns the token, so that a context survives JSON and other encodings.
func (c Context) MarshalText() ([]byte, error) { return []byte(c.Token()), nil }

// UnmarshalText sets c to the context of a token. An empty token covers no values. The error wraps [ErrInvalidContext].
func (c *Context) UnmarshalText(token []byte) error {
	parsed, err := ParseContext(string(token))
	if err != nil {
		return err
	}
	*c = *cmp.Or(parsed, new(Context))
	return nil
}

// ParseContext returns the context of a token, or nil if the token is empty. The error wraps
// [ErrInvalidContext].
func ParseContext(token string) (*Context, error) {
	if token == "" {
		return nil, nil
	}
	c, err := version.ParseContext(token)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalidContext, err)
	}
	out := new(Context)
	*box.Open(out) = c
	return out, nil
}
