package metrics

func admissionFamilies(r *Reading) []family {
	b := &r.Status.Background
	return []family{
		gauge("background_throttled", boolValue(b.Throttled()), "1 if slow client requests have reduced the background slots, otherwise 0."),
		gauge("background_slots", b.Slots, "Current number of background slots."),
		gauge("background_slots_max", b.MaxSlots, "Maximum number of background slots, --admission-max-slots."),
		gauge("background_slots_held", b.Held, "Background slots in use."),
		gauge("background_slots_wanted", b.Wanted, "Background slots for which there is work, including those in use."),
		gauge("background_bytes_per_second", b.BytesPerSecond, "Current limit for background work, in bytes per second; 0 means no limit."),
		counter("background_waits_total", b.Waits, "Number of times background work had to wait for a slot."),
		counter("background_slowdowns_total", b.Shrunk, "Number of times slow client requests have reduced the background slots."),
		gauge("foreground_p99_seconds", b.P99.Seconds(), "99th percentile latency of recent client requests; 0 means too few requests."),
		gauge("foreground_threshold_seconds", b.Target.Seconds(), "99th percentile latency above which background slots are reduced, --admission-latency-threshold."),
		countersBy("expired_total", "Client requests and peer messages that were dropped before they started, because their deadline had passed or nobody waited for them.",
			"what", map[string]uint64{"request": r.Counters.ExpiredRequests, "message": r.Counters.ExpiredMessages}),
	}
}
