// Package floattext reads and writes floating-point numbers as Redis does, wherever the standard library of Go has other results.
// Redis commands and the Lua interpreter share it.
//
//	text.go      reading and writing in the formats of C
//	digits.go    the digits of a number in a command or reply
package floattext
