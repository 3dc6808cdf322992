// Package nodehttp is the client for the HTTP API of nodes. The commands, backups and benchmarks use
// it, and so does a node that asks others on behalf of a user.
//
// It keeps all bytes of a key, uses no proxy, follows no redirect, sends a secret only where nobody
// else can read it, and limits the size of answers. Its errors have no URL, which may contain a key.
// The caller decides what a status means, and whether to try again.
package nodehttp
