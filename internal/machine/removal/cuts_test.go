package removal

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func cutScenarios() []coretest.Scenario {
	return []coretest.Scenario{{Name: "cut-still-needed", Bug: "remove-needed-cuts", Run: cutStillNeeded}}
}

func TestCutScenarios(t *testing.T) { coretest.RunScenarios(t, cutScenarios()) }

// The leader has the retry of a put. A holder that has or gets the first attempt must stop the removal of its cut.
func cutStillNeeded(t *testing.T) string {
	t.Helper()
	put := version.Write{ID: version.WriteID{1}, Data: []byte("x")}
	first, _ := version.Siblings{}.Put(version.Clock{}, version.Actor{Node: "a", Epoch: version.Epoch{Start: 1, Seq: 1}}, put)
	retry, _ := version.Siblings{}.Put(version.Clock{}, version.Actor{Node: "b", Epoch: version.Epoch{Start: 1, Seq: 1}}, put)
	retry = retry.AsRetry(version.Clock{}, put.ID, 1, 1)
	key := core.KeyDigest{Key: kvstore.NewKey("k"), Digest: digestOfCuts(retry)}
	newTrack := func() *track { return &track{confirmed: filter{size: 8}} }
	var rules oldCuts
	for name, c := range map[string]candidate{
		"an owner with the first attempt": {KeyDigest: key, owner: true, set: first},
		"an owner with a hint":            {KeyDigest: key, owner: true, set: retry, hinted: true},
		"a former owner with the attempt": {KeyDigest: key, set: first},
	} {
		if rules.confirm(core.Now{}, newTrack(), c, nil) {
			return name + " confirms the removal"
		}
	}
	for _, c := range []candidate{{KeyDigest: key, owner: true, set: retry}, {KeyDigest: key}} {
		k := newTrack()
		if !rules.confirm(core.Now{}, k, c, nil) {
			t.Fatal("a holder without the first attempt does not confirm the removal")
		}
		if !rules.invalidates(k, key.Key.Position(), first) {
			return "the removal goes on after the first attempt has arrived"
		}
	}
	return ""
}
