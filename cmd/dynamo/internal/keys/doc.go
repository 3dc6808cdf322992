// Package keys has the commands for keys: put, get, delete, counter, set, map, ttl, keys and explain.
package keys
