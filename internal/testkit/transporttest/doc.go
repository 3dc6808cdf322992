// Package transporttest has conformance tests for transports. They check what package
// transport promises. The tests of each transport implement Network and call Run.
package transporttest
