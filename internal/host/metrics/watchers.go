package metrics

func watcherFamilies(r *Reading) []family {
	w := &r.Waiters
	return []family{
		gaugesBy("watchers", "Clients waiting on this node: collection watches, and reads with wait. A node allows 20,000 in total.",
			"kind", map[string]int{"watch": w.Watches, "wait": w.Reads}),
		counter("watchers_refused_total", w.Refused, "Watches and waiting reads that were refused because the node or their connection has too many."),
		counter("watch_resets_total", w.Resets, "Watches that could not continue from their cursor, and got all rows again. The first list of a new watch does not count."),
		gauge("watch_memory_bytes", w.Bytes, "Memory of large rows and values that are being sent to watches and waiting reads. At the limit, further large rows and values must wait."),
	}
}
