package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// stopTimeout is the time after which a server is killed, if SIGTERM has not stopped it.
const stopTimeout = 3 * time.Second

// processes are the servers of a store, and the part of the interface store that all stores share.
// The kernel kills the servers when this program ends.
type processes struct {
	access  access
	servers []*procs.Process
	starts  []func() (*procs.Process, error) // each starts a process for the server with the same index
	clients []func()                         // each closes a client of the servers
	relays  *relays                          // nil if the servers reach each other directly
}

func (p *processes) useRelays() { p.relays = new(relays) }

// advertise returns the addresses at which the servers reach those that listen at addrs.
func (p *processes) advertise(addrs []string) ([]string, error) {
	if p.relays == nil {
		return addrs, nil
	}
	p.closeLater(p.relays)
	err := p.relays.start(addrs)
	return p.relays.addrs, err
}

func (p *processes) cutOff(i int) (heal func()) { return p.relays.cutOff(i, p.servers[i].PID()) }

func (p *processes) installed() error { return nil }

// findProgram returns an error if a program of a Debian package is not in PATH.
func findProgram(name, debianPackage string) error {
	if _, err := exec.LookPath(name); err != nil {
		return fmt.Errorf("the program %s is not in PATH (on Debian: apt-get install %s)", name, debianPackage)
	}
	return nil
}

// run starts a program in dir.
func (p *processes) run(dir, name string, args ...string) error {
	start := func() (*procs.Process, error) {
		command := exec.CommandContext(context.Background(), name, args...)
		command.Dir = dir
		return procs.Start(name, command, nil)
	}
	server, err := start()
	if err == nil {
		p.servers, p.starts = append(p.servers, server), append(p.starts, start)
	}
	return err
}

// kill kills a server with SIGKILL, and waits until it has exited.
func (p *processes) kill(i int) { p.servers[i].Close() }

// runAgain starts a server that was killed, with its data and its addresses.
func (p *processes) runAgain(i int) error {
	server, err := p.starts[i]()
	if err == nil {
		p.servers[i] = server
	}
	return err
}

// runSelf starts this program three times, as the servers of a store.
func (p *processes) runSelf(dir, name string, addrs []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return eachServer(dir, func(i int, own string) error {
		return p.run(dir, self, "-serve", name, "-id", strconv.Itoa(i), "-addrs", strings.Join(addrs, ","), "-dir", own)
	})
}

// eachServer calls start for the three servers, each with its new data directory below dir.
func eachServer(dir string, start func(i int, own string) error) error {
	for i := range 3 {
		own := filepath.Join(dir, "n"+strconv.Itoa(i))
		if err := os.Mkdir(own, 0o700); err != nil {
			return err
		}
		if err := start(i, own); err != nil {
			return err
		}
	}
	return nil
}

// closeLater makes stop close a client.
func (p *processes) closeLater(client io.Closer) {
	p.clients = append(p.clients, func() { _ = client.Close() })
}

func (p *processes) ops() []string { return []string{"put", "get"} }

func (p *processes) pids() (ids []int) {
	for _, s := range p.servers {
		ids = append(ids, s.PID())
	}
	return ids
}

func (p *processes) stop() {
	for _, closeClient := range p.clients {
		closeClient()
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, s := range p.servers {
		all.Go(func() { _ = s.Stop(ctx, syscall.SIGTERM) }) // its data is not used again
	}
	all.Wait()
}

// freeAddrs returns n loopback addresses with free ports.
func freeAddrs(n int) (addrs []string, err error) {
	var config net.ListenConfig
	for range n {
		l, err := config.Listen(context.Background(), "tcp", procs.AnyPort)
		if err != nil {
			return nil, err
		}
		defer func() { _ = l.Close() }()
		addrs = append(addrs, l.Addr().String())
	}
	return addrs, nil
}

// retry calls try until it succeeds or limit has passed.
func retry(limit time.Duration, try func(context.Context) error) error {
	return eventually.Within(context.Background(), limit, 100*time.Millisecond, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		return try(ctx)
	})
}
