//go:build tier3 && !linux

package cluster

import (
	"errors"
	"os"
	"os/exec"
)

// errNotLinux is the failure of tier 3 on other systems.
var errNotLinux = errors.New("tier 3 needs network namespaces: run it on Linux, as root")

type namespace struct{}

func newNamespace() (*namespace, error) { return nil, errNotLinux }

func (*namespace) do(func())                              {}
func (*namespace) close()                                 {}
func (*namespace) path() string                           { return "" }
func (*namespace) start(*exec.Cmd) error                  { return errNotLinux }
func (*namespace) run(string, ...string) error            { return errNotLinux }
func (*namespace) forward() error                         { return errNotLinux }
func (*namespace) tunnel(string) (*os.File, error)        { return nil, errNotLinux }
func (*namespace) mountImage(string, string, int64) error { return errNotLinux }
func (*namespace) fill(string) error                      { return errNotLinux }
func (*namespace) remove(string) error                    { return errNotLinux }
