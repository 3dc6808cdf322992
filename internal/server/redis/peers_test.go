package redis

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// noPeers is the Peers of a server that is alone.
type noPeers struct{}

func (noPeers) Broadcast(*core.Published) {}
func (noPeers) Mono() time.Duration       { return 0 }

func (noPeers) NextPublished(ctx context.Context) *core.Envelope {
	<-ctx.Done()
	return nil
}
