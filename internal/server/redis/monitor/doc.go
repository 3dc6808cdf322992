// Package monitor reads the output of the command MONITOR of Redis and Valkey, such as
//
//	1767225600.123456 [0 10.0.0.7:51234] "SET" "k" "a\x00b"
//
// A line may have a prefix, as from telnet or from the log of a container. It may also be in quotes as a whole, as from redis-cli
// with --csv or --json.
package monitor
