package wire

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// The JSON of a batch is the JSON mapping of its protobuf message. Enums are numbers, so
// that values from newer nodes can be detected. DecodeJSON converts the JSON to protobuf
// and decodes that with a Decoder.

const (
	// MaxJSONBytes limits a batch in JSON. It is enough for a message of
	// id.MaxMessageBytes, nearly all of which is base64, and for the field names of small
	// messages.
	MaxJSONBytes = id.MaxMessageBytes/3*4 + 1<<20

	// maxJSONObjects limits the objects and lists, and maxJSONValues the values in them,
	// because an empty one needs 3 bytes in JSON and up to a hundred times as much in
	// memory. The first limit allows maxElements, four for each envelope, and brackets in
	// the zones of MaxMembers members. The second one allows one value for each byte of a
	// batch.
	maxJSONObjects = maxElements + 4*MaxBatchEnvelopes + 64*id.MaxMembers
	maxJSONValues  = 2 * MaxBatchBytes

	// maxErrorBytes limits the text of an error about malformed JSON.
	maxErrorBytes = 256

	// maxJSONDepth limits the nesting of objects. Valid batches have a depth of ten.
	maxJSONDepth = 100
)

// EncodeJSON returns the same batch as Encode, as JSON. It returns an error if a text is
// not valid UTF-8, which JSON does not support.
func (c *Encoder) EncodeJSON(now time.Duration, envelopes []core.Envelope) ([]byte, error) {
	c.fill(now, envelopes)
	defer c.release(len(envelopes))
	b, err := protojson.MarshalOptions{UseEnumNumbers: true}.Marshal(&c.batch)
	if err != nil {
		return nil, fmt.Errorf("encode a batch as JSON: %w", err)
	}
	return b, nil
}

// DecodeJSON is Decode for a batch in JSON.
func (d *Decoder) DecodeJSON(now time.Duration, b []byte, deliver func(*core.Envelope)) (Result, error) {
	plain, err := fromJSON(b)
	if err != nil {
		return Result{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return d.Decode(now, plain, deliver)
}

// fromJSON converts a batch from JSON to protobuf.
func fromJSON(b []byte) ([]byte, error) {
	if len(b) > MaxJSONBytes {
		return nil, fmt.Errorf("the batch has %d bytes; the limit is %d", len(b), MaxJSONBytes)
	}
	if n := bytes.Count(b, []byte("{")) + bytes.Count(b, []byte("[")); n > maxJSONObjects {
		return nil, fmt.Errorf("the batch has %d objects and lists; the limit is %d", n, maxJSONObjects)
	}
	if n := bytes.Count(b, []byte(",")); n > maxJSONValues {
		return nil, fmt.Errorf("the batch has %d values; the limit is %d", n, maxJSONValues)
	}
	batch := new(peerpb.Batch)
	options := protojson.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: maxJSONDepth}
	if err := options.Unmarshal(b, batch); err != nil {
		return nil, errors.New(Excerpt(err.Error(), maxErrorBytes)) // the error may contain a large part of the input
	}
	return batch.MarshalVT()
}

// Excerpt returns about the first most bytes of a text for an error, because the sender of
// an invalid text decides about its length.
func Excerpt[T ~string | ~[]byte](text T, most int) string {
	if len(text) <= most {
		return string(text)
	}
	return fmt.Sprintf("%s… (%d bytes)", strings.ToValidUTF8(string(text[:most]), ""), len(text))
}
