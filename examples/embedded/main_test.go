//go:build long

package main

import "fmt"

func Example() {
	if err := run(); err != nil {
		fmt.Println(err)
	}
	// Output:
	// three nodes are ready
	// n1 writes "hello"
	// n3 reads "hello"
	// n3 stops
	// n1 writes "hello again"
	// n2 reads "hello again"
	// n2 stops
	// n1 cannot write: it needs 2 nodes
}
