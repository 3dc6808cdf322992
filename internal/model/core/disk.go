package core

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// This file has the permissions of a node's disk, as in the table "The life cycle of a disk" in contributing/design.md. Control
// decides which states the disk is in, and the shards ask these methods what it may do. A disk that may do nothing gets no View.

// MayExchangeData reports whether the disk may take data from a peer's disk, and give data to it.
func (v *View) MayExchangeData(peer id.Node, instance uint64) bool {
	return !v.IsRemoved(instance) && !slices.Contains(v.Untrusted, peer)
}

// MustCopyPartitions reports whether the disk is filled only for the partitions that it has copied. Its answers count for strict reads
// only in filled partitions.
func (v *View) MustCopyPartitions() bool { return v.Joined }

// MayEndIncompleteRefill reports whether a partition may count as filled although it was copied from too few filled owners.
func (v *View) MayEndIncompleteRefill() bool {
	// Either the data is lost, or the layout is outdated: the disk may have joined through a member that has not heard of the
	// present owners. If it counted as filled then, strict reads would miss their keys.
	return !v.Unadmitted
}

// MayWriteStrictlyUnfilled reports whether the disk may coordinate strict writes in partitions that are not filled.
// chosenW is the W of the request, or 0.
func (v *View) MayWriteStrictlyUnfilled(configuredW, chosenW int) bool {
	acknowledgesAlone := v.Unadmitted && (chosenW == 1 || v.ReadLayout().WriteQuorum(configuredW) == 1)

	// New disks have forgotten the later layouts, so none of them would refuse an outdated one. They would acknowledge
	// the write, and a strict read of the real owners would miss it.
	return v.MayRelyOnMembers() && !acknowledgesAlone
}

// MayWriteSloppilyUnfilled reports whether the disk may coordinate sloppy writes in partitions that are not filled. acceptedW is a
// smaller W that the request or the settings accept, or 0.
func (v *View) MayWriteSloppilyUnfilled(configuredW, acceptedW int) bool {
	if v.MayRelyOnMembers() {
		return true
	}
	// W counts as at most the number of owners, but this layout may be from when the cluster was smaller. The write would then be
	// acknowledged with too few copies. With W members it is accepted all the same, because writes must stay possible while W nodes
	// can be reached.
	return len(v.Peers)+1 >= cmp.Or(acceptedW, v.ReadLayout().Quorums().W, configuredW)
}

// MayRelyOnMembers reports whether the node may assume that the cluster has no other members and owners than those in the view.
func (v *View) MayRelyOnMembers() bool { return !v.VotersLost }

// MayRemoveTombstones reports whether the disk may take part in removal rounds for its filled partitions.
func (v *View) MayRemoveTombstones() bool {
	// Peers get no new stamps of a disk that is not verified. So they could not recognize a snapshot from before the
	// delete as an old copy (scenario reap-unverified).
	return !v.Unverified
}

// MayVoteOnGuardedKeys reports whether the disk may vote in the groups of the Guard that name it.
func (v *View) MayVoteOnGuardedKeys() bool { return v.Acceptor != 0 }

// RemovedSourceError stops a node whose new disk may have taken data from a removed disk. It is an ErrOldDisk.
type RemovedSourceError struct {
	Source id.Node
	// Informant is the address of a member that knows of the removal. The node must join again only through this member, because
	// its other peers may have the same data.
	Informant string
}

func (e *RemovedSourceError) Error() string {
	return fmt.Sprintf("this node's new disk may have copied deleted values from node %s, which was removed from the cluster", e.Source)
}

func (e *RemovedSourceError) Unwrap() error { return ErrOldDisk }
