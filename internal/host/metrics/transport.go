package metrics

func transportFamilies(r *Reading) []family {
	return []family{
		countersBy("transport_envelopes_total", "Requests and answers between nodes.",
			"direction", map[string]uint64{"sent": r.Transport.Sent.Envelopes, "received": r.Transport.Received.Envelopes}),
		countersBy("transport_messages_total", "Messages between nodes; each has one or more requests and answers.",
			"direction", map[string]uint64{"sent": r.Transport.Sent.Messages, "received": r.Transport.Received.Messages}),
		countersBy("transport_bytes_total", "Bytes of the messages between nodes, after compression.",
			"direction", map[string]uint64{"sent": r.Transport.Sent.Bytes, "received": r.Transport.Received.Bytes}),
		countersBy("transport_dropped_total", "Requests and answers between nodes that were dropped: refused by a full queue, failed to be sent, expired before they were sent, unknown to this release, or invalid.",
			"reason", map[string]uint64{
				"refused": r.Transport.Refused,
				"failed":  r.Transport.Failed,
				"expired": r.Transport.Expired,
				"unknown": r.Transport.Unknown,
				"invalid": r.Transport.Invalid,
			}),
	}
}
