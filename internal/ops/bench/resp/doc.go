// Package resp implements bench.Redis with a minimal client for the protocol of Redis.
package resp
