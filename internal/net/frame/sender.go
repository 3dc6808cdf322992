package frame

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// Carrier sends messages over a connection, one at a time.
type Carrier interface {
	// Alloc returns memory for the next message.
	Alloc(size int) []byte
	// Send sends the message in that memory. It may wait for the other side.
	Send() error
	// Close closes the connection.
	Close() error
}

// promptCarrier is a Carrier that can send without waiting: a [Conn], or a type that embeds one.
type promptCarrier interface {
	Prompt() bool
	SendAtOnce() (rest []byte)
	Finish(rest []byte) error
}

// Source is a queue of messages for a Sender. Only one goroutine at a time calls its methods.
type Source interface {
	// Next writes the next message into memory from alloc. If prompt is true, the caller must
	// not be delayed. Then Next returns Later for a message that takes long to write, and keeps
	// it.
	Next(alloc func(size int) []byte, prompt bool) Waiting
	// Sent is called after each message that Next has written, whether or not it was sent.
	Sent()
}

// Waiting is a result of Source.Next.
type Waiting uint8

// The results of Source.Next.
const (
	Nothing Waiting = iota // there is no message
	Written                // the next message was written
	Later                  // the next message takes too long for a prompt caller
)

// Sender sends the messages of a Source. Call Flush after adding a message to the Source. Flush sends
// messages on the goroutine of the caller, as far as this is possible without waiting. It starts another
// goroutine for the rest.
type Sender struct {
	carrier Carrier
	prompt  promptCarrier // the same carrier, or nil if it cannot send without waiting
	source  Source
	alloc   func(size int) []byte
	flush   atomic.Bool // Flush was called since the last look at the Source
	running sync.WaitGroup

	sending sync.Mutex // the goroutine that sends holds it; guards the fields below
	rest    []byte     // rest of a message that SendAtOnce has not sent completely
	ended   bool       // no more messages are sent
}

// NewSender returns a Sender for the messages of source.
func NewSender(to Carrier, source Source) *Sender {
	s := &Sender{carrier: to, source: source, alloc: to.Alloc}
	if p, ok := to.(promptCarrier); ok && p.Prompt() {
		s.prompt = p
	}
	return s
}

// Flush sends all messages of the Source. It does not wait for the other side.
func (s *Sender) Flush() {
	s.flush.Store(true)
	for s.flush.Load() && s.sending.TryLock() { // otherwise the goroutine that sends continues
		if s.ended {
			s.flush.Store(false)
		} else if !s.sendAtOnce() {
			s.running.Go(s.sendAll)
			return
		}
		s.sending.Unlock()
	}
}

// sendAtOnce sends messages without waiting. It reports whether it has sent all of them.
func (s *Sender) sendAtOnce() bool {
	if s.prompt == nil {
		return false
	}
	s.flush.Store(false)
	for {
		switch s.source.Next(s.alloc, true) {
		case Nothing:
			return true
		case Later:
			return false
		case Written:
		}
		if s.rest = s.prompt.SendAtOnce(); len(s.rest) > 0 {
			return false
		}
		s.source.Sent()
	}
}

// sendAll sends all messages. Flush has locked sending, and sendAll unlocks it.
func (s *Sender) sendAll() {
	var err error
	if len(s.rest) > 0 {
		err = s.prompt.Finish(s.rest)
		s.rest = nil
		s.source.Sent()
	} else {
		runtime.Gosched() // let other goroutines add messages first
	}
	for err == nil {
		s.flush.Store(false)
		if s.source.Next(s.alloc, false) == Nothing {
			break
		}
		err = s.carrier.Send()
		s.source.Sent()
	}
	if err != nil {
		s.ended = true
		_ = s.carrier.Close() // the goroutine that receives reports the error
	}
	s.sending.Unlock()
	if s.flush.Load() {
		s.Flush()
	}
}

// End stops the Sender and waits for its goroutine. Close the connection first, unless the other side
// still receives messages: End waits until the current one is sent.
func (s *Sender) End() {
	s.sending.Lock()
	s.ended = true
	s.sending.Unlock()
	s.running.Wait()
}
