package metrics

import "time"

// Connections has figures about the connections of clients.
type Connections struct {
	Open   int
	Limit  int    // maximum of Open; 0 means no limit
	Closed uint64 // idle connections that were closed because of the limit
	// LastPlain is when a connection without TLS was last open; zero: never.
	LastPlain time.Time
}

func connectionFamilies(r *Reading) []family {
	var firstClientExpiry time.Time
	if len(r.ClientCertificates) > 0 {
		firstClientExpiry = r.ClientCertificates[0].Until
	}
	return []family{
		gauge("client_connections", r.Connections.Open, "Open client connections, over HTTP and gRPC."),
		gauge("client_connections_limit", r.Connections.Limit, "Limit on client connections; 0 means no limit."),
		counter("client_connections_closed_total", r.Connections.Closed, "Idle client connections that were closed at the connection limit, so that new ones could be accepted."),
		gauge("last_plain_connection_time_seconds", unix(r.Connections.LastPlain), "When a client or a peer last had an open connection without TLS, in seconds since 1970; 0 means never."),
		gauge("certificate_end_time_seconds", unix(r.TLS.Until), "When others stop accepting the node's certificate, in seconds since 1970; 0 means that there is none."),
		gauge("client_certificate_end_time_seconds", unix(firstClientExpiry), "Earliest expiry of the certificates that clients of this node use, in seconds since 1970; 0 means that there are none. The dynamo status command names those that expire soon."),
		gauge("certificate_files_unusable", boolValue(r.TLS.Fault != "" || r.SecretUnusable), "1 if certificate files or the secret file have changed and cannot be used, so that the node keeps its certificate, otherwise 0."),
		gauge("users_file_unusable", boolValue(r.UsersUnusable), "1 if the users file cannot be read or is invalid, otherwise 0. The node keeps its previous users."),
		counter("wrong_secrets_total", r.Users.Wrong, "Client requests that were refused because the user name or secret is wrong."),
		counter("log_dropped_total", r.LogDropped, "Log lines that were dropped because the reader of the node's output was too slow or gone."),
	}
}

// unix returns a time in seconds since 1970. The zero time is 0.
func unix(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.Unix())
}
