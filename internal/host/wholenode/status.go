package wholenode

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Describe returns the whole status of a started node, for the HTTP API and for the library. st is a result of Status, and the
// times are in the location at.
func (s *Service) Describe(st *telemetry.ClusterStatus, at *time.Location) nodestatus.Status {
	return s.describe(s.parts.Load(), st, at)
}

func (s *Service) describe(p *Parts, st *telemetry.ClusterStatus, at *time.Location) nodestatus.Status {
	out := operator.StatusOf(st, s.Policy(), at)
	out.NotJoined = cmp.Or(out.NotJoined, s.SeedFault())
	out.SetAside = slices.Clone(s.SetAside())
	out.TLS = s.TLS()
	out.Secret = s.describeSecret(at)
	out.ClientCertificates = p.Mux.Certificates().FirstToExpire()
	out.UsersFault = s.users.Fault()
	out.Disk = p.Top.Disk()
	out.RedisRefusals = p.redis.Refusals()
	out.RedisOrderWaits = p.redis.OrderWaits()
	out.SentinelSwitches = p.redis.SentinelSwitches()
	return out
}
