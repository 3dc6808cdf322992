package metrics

func guardedFamilies(r *Reading) []family {
	st, c := r.Status.Guarded(), &r.Counters.Guarded
	return []family{
		gauge("guarded_partitions_unavailable", st.Unavailable, "Partitions in which this node cannot reach a majority of the owners, so that it refuses their guarded keys."),
		gauge("guarded_partitions_lost", st.Lost, "Unavailable partitions that have lost too many disks. They wait for dynamo layout accept-loss."),
		gauge("guarded_changing", boolValue(r.Status.GuardedKeysMove()), "1 while guarded keys are moving to new owners or disks, otherwise 0."),
		gauge("guarded_copies_lacking", st.Lacking, "Copies of guarded keys that live owners have missed, in the whole cluster. They catch up in the background."),
		gauge("guarded_owners_behind", len(st.Behind), "Live owners that lack copies of guarded keys, or have not compared them since startup."),
		counter("guarded_rounds_total", c.Rounds, "Rounds for guarded keys that this node has led to a result, including reads. One round serves all waiting requests for a key."),
		counter("guarded_short_rounds_total", c.Short, "Rounds that have written a guarded key in one round trip instead of two."),
		counter("guarded_short_rounds_failed_total", c.FellBack, "Writes of guarded keys that tried one round trip, and needed two more because the other owners refused or did not answer."),
		counter("guarded_conflicts_total", c.Conflicts, "Attempts to agree on a guarded key that failed because another node made a competing attempt."),
		counter("guarded_forwards_total", c.Forwarded, "Requests for guarded keys that this node has passed to an owner."),
		counter("guarded_forwards_repeated_total", c.Repeated, "Number of times this node has forwarded a request for a guarded key to another owner, because the previous owner did not answer."),
		counter("guarded_keys_copied_total", c.Copied, "Guarded keys that this node has copied as a new owner."),
		counter("guarded_keys_erased_total", c.Erased, "Records of guarded keys that were deleted or have expired, and that this node has removed."),
	}
}
