// Package sizing has the command size, which estimates the memory, the disk and the CPU of each node.
// model.go has the formulas and the measurements behind them, and docs/size.md says what they assume.
package sizing
