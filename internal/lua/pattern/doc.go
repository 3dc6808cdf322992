// Package pattern matches the patterns of Lua 5.1. A pattern is compiled to a list of items, which a matcher tries with backtracking.
//
//	compile.go    the syntax of patterns
//	match.go      the search
package pattern
