// Package number reads, writes and computes floating-point numbers as Redis does on x86-64, wherever the standard library of Go
// has other results.
//
//	text.go      reading and writing in the formats of C
//	digits.go    the digits of a number in a command or reply
//	math.go      powers, logarithms and conversions
//	angles.go    trigonometric and hyperbolic functions
//	wide.go      arithmetic with twice the precision of float64
package number
