// Package manual tests the pages of the manual: it checks their links and routes, and runs their
// Go examples. The tests of other packages run their other examples and compare their tables with
// the code.
package manual
