package replica

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// If B has reported the expiry of a member and A has not, a watcher of A must not skip that change at B.
func TestDigestShowsReportedExpiry(t *testing.T) {
	set, _ := version.Siblings{}.Put(version.Clock{}, version.Actor{Node: "a", Epoch: version.Epoch{Start: 1, Seq: 1}},
		version.Write{Kind: version.Part, Expires: 100, Data: []byte("x")})
	live := func(n id.Node) uint64 { return watchedDigest(set, n, 100, 90) }
	due := func(n id.Node) uint64 { return watchedDigest(set, n, 100, 110) }
	reported := func(n id.Node) uint64 { return watchedDigest(set, n, never, 110) }
	if live("a") != live("b") || reported("a") != reported("b") {
		t.Error("equal states have different digests")
	}
	if live("a") == reported("b") || due("a") == reported("b") || due("a") == due("b") {
		t.Error("the digests are equal although only B may have reported the expiry")
	}
}
