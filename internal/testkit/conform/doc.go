// Package conform compares the HTTP requests and answers of tests with the description in package openapi.
//
// Each answer must conform, and so must each request that the node has accepted. This is stricter than the description
// is with clients, which must expect additions: an undeclared status, JSON field, query parameter, error code or header
// of this API is a fault.
//
//	description.go  the operations, with compiled schemas
//	check.go        the rules for one request and its answer
//	checker.go      collects the faults of a server or a client, for TestMain
package conform
