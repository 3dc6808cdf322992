// Package testclient is the HTTP client of tests for nodes of any release.
//
// Unlike the program's own client, nodehttp, it sends paths and headers exactly as they are written.
// So a test can send what the program never would, and notices a change of the API that both sides
// of the program have made.
package testclient
