//go:build long

package compat

import (
	"context"
	"fmt"
	"os"
	"testing"
)

var (
	// programs is the folder for the program that the tests build.
	programs string
	// background is the context for building it, which must outlast the first test.
	background = context.Background()
)

func TestMain(m *testing.M) {
	var err error
	if programs, err = os.MkdirTemp("", "compat"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	_ = os.RemoveAll(programs)
	os.Exit(code)
}
