// Package keys has the commands for keys: put, get, delete, keys and explain.
package keys
