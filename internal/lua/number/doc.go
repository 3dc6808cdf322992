// Package number computes with floating-point numbers as Redis does on x86-64, wherever the standard library of Go has other
// results.
//
//	math.go      powers, logarithms and conversions
//	angles.go    trigonometric and hyperbolic functions
//	wide.go      arithmetic with twice the precision of float64
package number
