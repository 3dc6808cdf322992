package peercall_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

func TestWaitGrowsWithBytesAndTries(t *testing.T) {
	for _, tt := range []struct {
		bytes, tries int
		want         time.Duration
	}{
		{0, 0, peercall.AnswerTime},
		{0, 9, peercall.AnswerTime},
		{id.LargeBytes, 9, peercall.AnswerTime},
		{1 << 20, 0, peercall.AnswerTime + time.Second},
		{1 << 20, 1, peercall.AnswerTime + 2*time.Second},
		{16 << 20, 0, peercall.AnswerTime + 16*time.Second},
		{16 << 20, 1, peercall.AnswerTime + 32*time.Second},
		{16 << 20, 2, id.MaxMessageAge},
		{16 << 20, 1 << 30, id.MaxMessageAge},
		{id.MaxMessageBytes, 0, id.MaxMessageAge},
	} {
		if got := peercall.Wait(tt.bytes, tt.tries); got != tt.want {
			t.Errorf("%d bytes after %d tries may take %v, want %v", tt.bytes, tt.tries, got, tt.want)
		}
	}
}
