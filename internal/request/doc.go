// Package request has a request of the Go API, which options and calls fill in, and the interfaces through which the
// types of package store send theirs. Package calls implements them.
package request
