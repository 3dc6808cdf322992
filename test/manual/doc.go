// Package manual tests the pages of the manual: it checks their links, routes and log lines, runs their Go examples and
// scripts, and generates the OpenAPI description and the tables of errors, metrics and JSON fields. The tests of
// cmd/dynamo generate those of settings and commands, and the tests of other packages run the other examples.
package manual
