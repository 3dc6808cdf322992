// Package demotest runs the tests of an example through an embedded node, the Go client and HTTP.
package demotest
