//go:build long

package main

import "fmt"

func Example() {
	if err := run(); err != nil {
		fmt.Println(err)
	}
	// Output:
	// eu adds 10 and has 10
	// us has 10
	// the link is cut
	// eu adds 3 and has 13
	// us adds 5 and has 15
	// the link is back
	// eu has 18
	// us has 18
}
