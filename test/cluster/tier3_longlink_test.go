//go:build tier3

package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// longLink is the link between two datacentres. The router sends their packets to a device instead of the other
// host. This program reads them from there, loses some, and writes the others back after a while, in order. It
// counts their bytes as IP packets.
type longLink struct {
	device *os.File
	delay  atomic.Int64 // of each packet, in nanoseconds
	lost   atomic.Int64 // packets in a thousand
	broken atomic.Bool  // all packets are lost
	queue  chan sentPacket
	bytes  [2]atomic.Int64 // that the first datacentre has sent, and the other one
	first  int             // number of hosts in the first datacentre
}

type sentPacket struct {
	data []byte
	due  time.Time
}

const (
	farDevice = "far"
	farTable  = "99"
	// farQueue is how many packets can be on their way. The link loses others, as a router does.
	farQueue = 8192
	maxIP    = 65535
)

// newLongLink puts a link between the first hosts and the others. At first it has no delay and loses nothing.
func newLongLink(n *network, first int) *longLink {
	n.t.Helper()
	device, err := n.router.tunnel(farDevice)
	n.must(err)
	l := &longLink{device: device, queue: make(chan sentPacket, farQueue), first: first}
	var running sync.WaitGroup
	running.Go(func() { l.read(n.t) })
	running.Go(func() { l.write(n.t) })
	n.t.Cleanup(func() {
		_ = device.Close()
		running.Wait()
	})
	n.ip(n.router, "link", "set", farDevice, "up")
	n.ip(n.router, "route", "add", "default", "dev", farDevice, "table", farTable)
	for a := range n.hosts {
		for b := range n.hosts {
			if a < first != (b < first) {
				n.ip(n.router, "rule", "add", "iif", hostDevice(a), "to", hostAddr(b), "lookup", farTable)
			}
		}
	}
	return l
}

// set changes the delay of a packet and how many of a thousand are lost.
func (l *longLink) set(delay time.Duration, lost int64) {
	l.delay.Store(int64(delay))
	l.lost.Store(lost)
}

// read reads packets until the device is closed.
func (l *longLink) read(t *testing.T) {
	defer close(l.queue)
	buffer := make([]byte, maxIP)
	for {
		size, err := l.device.Read(buffer)
		if err != nil {
			if !errors.Is(err, os.ErrClosed) {
				t.Errorf("the long link: %v", err)
			}
			return
		}
		if buffer[0]>>4 != 4 || size < 20 {
			continue // the kernel also announces itself with IPv6
		}
		side := 0
		if int(buffer[15]) > l.first { // the last byte of the sender's address: see hostAddr
			side = 1
		}
		l.bytes[side].Add(int64(size))
		if l.broken.Load() || rand.Int64N(1000) < l.lost.Load() {
			continue
		}
		select {
		case l.queue <- sentPacket{append([]byte(nil), buffer[:size]...), time.Now().Add(time.Duration(l.delay.Load()))}:
		default:
		}
	}
}

// write writes the packets back when they are due.
func (l *longLink) write(t *testing.T) {
	for p := range l.queue {
		if wait := time.Until(p.due); wait > 0 {
			time.Sleep(wait) // real time: the latency of the link
		}
		if l.broken.Load() {
			continue
		}
		if _, err := l.device.Write(p.data); err != nil && !errors.Is(err, os.ErrClosed) {
			t.Errorf("the long link: %v", err)
			return
		}
	}
}

// traffic is what has been sent over a link, in bytes from each side.
type traffic [2]int64

func (l *longLink) traffic() traffic { return traffic{l.bytes[0].Load(), l.bytes[1].Load()} }

func (t traffic) since(before traffic) traffic { return traffic{t[0] - before[0], t[1] - before[1]} }

func (t traffic) sum() int64 { return t[0] + t[1] }

func (t traffic) String() string {
	return fmt.Sprintf("%.1f kB there and %.1f kB back", float64(t[0])/1e3, float64(t[1])/1e3)
}
