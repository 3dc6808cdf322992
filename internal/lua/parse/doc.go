// Package parse turns the source of a Lua 5.1 program into a syntax tree. It resolves the names of local variables, and folds
// constants. Its errors have the texts that Redis has.
//
//	lexer.go          tokens
//	tree.go           the syntax tree
//	parser.go         functions, scopes and limits
//	statements.go     the grammar of statements
//	expressions.go    the grammar of expressions
//	operators.go      precedence, and operations on constants
package parse
