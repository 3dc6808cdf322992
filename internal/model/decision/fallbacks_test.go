package decision

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

func TestFallbacksAreEncodedOnceLimited(t *testing.T) {
	s := State{Number: 1}
	for _, step := range []struct {
		limit   int
		version byte
	}{{ring.AllFallbacks, formatVersion}, {3, fallbacksVersion}, {ring.AllFallbacks, fallbacksVersion}} {
		s.Fallbacks = s.Fallbacks.WithLimit(step.limit)
		b := s.AppendBinary(nil)
		if decoded, err := DecodeState(b); err != nil || decoded.Fallbacks != s.Fallbacks || b[0] != step.version {
			t.Errorf("%+v has version %d and is decoded as %+v, %v; want version %d", s.Fallbacks, b[0], decoded.Fallbacks, err, step.version)
		}
	}
}
