package id

// MaxRequestIDBytes is the maximum length of a request ID that a client chooses. Two UUIDs fit
// into it. Each log line about the request has the ID.
const MaxRequestIDBytes = 64

// ValidRequestID reports whether a client may use s as a request ID. It must have 1 to
// MaxRequestIDBytes characters of A-Z a-z 0-9 . _ - which are safe in all logs.
func ValidRequestID(s string) bool {
	for i := range len(s) {
		if !isIDByte(s[i]) {
			return false
		}
	}
	return s != "" && len(s) <= MaxRequestIDBytes
}
