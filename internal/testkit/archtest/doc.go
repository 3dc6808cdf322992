// Package archtest tests which package may import which, and that packages without IO
// start no goroutines. The linter forbidigo keeps the clock out of them.
package archtest
