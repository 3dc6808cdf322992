// Package archtest tests which package may import which, and that packages without IO
// start no goroutines. The linter forbidigo keeps the clock out of them. It also tests
// that the code of all modules sleeps only where contributing/testing.md allows it, and that no feature
// depends on core.FormatOldest or core.FormatNewest.
package archtest
