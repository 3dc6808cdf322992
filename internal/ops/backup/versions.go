package backup

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// skipShare says how far a restore skips ahead: by 1/skipShare of the numbers of guards that are left. At first these are
// 1,023, enough for hundreds of changes of owners after the backup. The share shrinks, so the numbers last for more than
// 3,000 clusters of which each is restored from the one before.
const skipShare = 512

// farAbove returns a version that a cluster is unlikely to reach after a backup with this highest version.
func farAbove(highest uint64) uint64 {
	guard, last := core.Ballot(highest).Guard(), core.Ballot(clientop.MaxRestoredVersion).Guard()
	if guard >= last {
		return highest
	}
	return uint64(core.FirstBallot(guard+(last-guard)/skipShare+1)) - 1
}

// highestVersionOf returns the highest version of a guarded key that a cluster could have issued, or 0.
func highestVersionOf(st *nodestatus.Status) uint64 {
	if st.Guarded == nil {
		return 0
	}
	return st.Guarded.HighestVersion
}

// highestVersion returns the highest version of guarded keys that the files know, or 0. For a file whose head has none, it
// reads the keys, including those that later files replace.
func (c chain) highestVersion() (highest uint64) {
	for _, f := range c {
		highest = max(highest, f.HighestVersion)
		if f.HighestVersion != 0 || f.Guarded == 0 {
			continue
		}
		for _, at := range f.places {
			if b, err := f.read(at, true); err == nil { // the restoration reports damage
				highest = max(highest, HighestIn(b.Records))
			}
		}
	}
	return highest
}

// HighestIn returns the highest version of the guarded keys among records, or 0.
func HighestIn(records []Record) (highest uint64) {
	for i := range records {
		if !records[i].Database.IsOrdinary() {
			highest = max(highest, records[i].Digest)
		}
	}
	return highest
}

// raiseVersions makes all later versions of guarded keys far higher than those of the backup's cluster, so that fencing
// tokens keep growing. It changes nothing if they are, or in the cluster of the backup, whose versions grow by themselves.
func (r *restoring) raiseVersions(ctx context.Context, cluster string, highest uint64) error {
	if highest == 0 || r.DryRun || r.SkipGuarded || cluster == r.Nodes.cluster && highest <= r.Nodes.highestVersion {
		return nil
	}
	if highest > clientop.MaxRestoredVersion {
		return invalid(fmt.Errorf("the versions of guarded keys in the backup are too high to keep growing (%d); use --skip-guarded", highest))
	}
	query := url.Values{"above": {strconv.FormatUint(farAbove(highest), 10)}}
	err := share(ctx, r.Nodes, 1, slices.Values([]url.Values{query}), func(ctx context.Context, addr string, query *url.Values) error {
		answer, err := r.Nodes.ask(ctx, addr, RestorePath, *query, nil, r.codec.AppendBlock(nil, &Block{}))
		if err != nil {
			return err
		}
		return answer.Body.Close()
	})
	if err != nil {
		return fmt.Errorf("raising the versions of guarded keys, which --skip-guarded leaves out: %w", err)
	}
	return nil
}
