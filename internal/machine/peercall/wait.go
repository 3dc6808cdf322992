package peercall

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// AnswerTime is how long a peer has for the answer to a small request of background work.
	// It is more than a read of 64 KiB takes from a slow disk under load.
	AnswerTime = 2 * time.Second

	// minRate is the lowest rate that a timeout allows for, in bytes per second. At this rate
	// the largest value (16 MiB) takes as long as a message may live.
	minRate = id.MaxValueBytes / int(id.MaxMessageAge/time.Second)
)

// Wait returns how long a peer has for the answer to background work while this number of
// bytes is sent to it or by it. tries is the number of earlier tries without an answer in
// time.
func Wait(bytes, tries int) time.Duration {
	return min(AnswerTime+Transfer(bytes, tries), id.MaxMessageAge)
}

// Transfer returns how long the transfer of this number of bytes may take. Each earlier try
// without an answer in time halves the assumed rate. Up to LargeBytes the transfer time is not
// worth counting.
func Transfer(bytes, tries int) time.Duration {
	rate := max(id.ExpectedRate>>min(tries, 10), minRate)
	return id.TransferTime(bytes) * id.ExpectedRate / time.Duration(rate)
}
