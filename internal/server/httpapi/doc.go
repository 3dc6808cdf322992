// Package httpapi implements the HTTP API for clients: reads, writes and deletes at /v1/kv/,
// the status of the cluster at /v1/status, and /health. docs/http-api.md describes it.
// It also serves the console, and keeps pages of other origins from using the node (browsers.go).
//
// The server parses requests, checks them with package rules, passes them to a rules.Backend
// (the runtime) and writes the results. It has no state of the cluster. Requests that take many
// steps have packages of their own: dump and restore for backups, explain and overview.
//
// The server matches paths itself and decodes keys from the escaped path. An http.ServeMux
// would clean `..` and `//`, which may be part of a key.
package httpapi
