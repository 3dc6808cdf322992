// Package lock has the command dynamo lock, which runs a program while it holds a lock.
package lock
