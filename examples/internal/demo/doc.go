// Package demo gives the examples in Go a database to run on, and their tests a cluster.
package demo
