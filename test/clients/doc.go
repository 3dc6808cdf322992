// Package clients runs one table of cases, testdata/cases.txt, against the clients for Go, Python and TypeScript, with
// nodes in processes. The packages for Python and TypeScript are built and installed outside the repository first.
//
// Each client has a driver, which executes the commands of the table: go_test.go, and the folders test in /clients. Run
// the tests on Linux with `make clients-check`, and in Chromium with `make clients-browser`.
//
// A second table, testdata/shops.txt, visits web applications that use the adapters for frameworks.
package clients
