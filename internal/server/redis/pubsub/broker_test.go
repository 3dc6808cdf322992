package pubsub

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// network is the other side of a broker.
type network struct {
	began    time.Time
	sent     chan *core.Published
	arriving chan *core.Envelope
}

func (n *network) Broadcast(m *core.Published) { n.sent <- m }
func (n *network) Mono() time.Duration         { return time.Since(n.began) }

func (n *network) NextPublished(ctx context.Context) *core.Envelope {
	select {
	case e := <-n.arriving:
		return e
	case <-ctx.Done():
		return nil
	}
}

// deliver passes messages of the peer's process with a start, one for each letter.
func (n *network) deliver(start, before uint64, quiet time.Duration, letters string) {
	m := &core.Published{Before: before, Quiet: quiet}
	for _, letter := range []byte(letters) {
		m.Messages = append(m.Messages, core.Publication{Channel: []byte("news"), Data: []byte{letter}})
	}
	n.arriving <- &core.Envelope{From: "n2", Start: start, Msg: m}
	synctest.Wait()
}

// listener records its messages, and a full stop when it is dropped.
type listener struct{ got string }

func (l *listener) Flush() {}
func (l *listener) Drop()  { l.got += "." }

func (l *listener) IsForEvents(_ Kind, name string) bool { return name == "+switch-master" }

func (l *listener) Push(_ *string, m core.Publication) bool {
	l.got += string(m.Data)
	return true
}

func ignore(*string, int) {}

func listen(t *testing.T, b *Broker) *listener {
	l := new(listener)
	if err := b.Subscribe(l, Channel, []string{"news"}, ignore); err != nil {
		t.Fatal(err)
	}
	return l
}

func withBroker(t *testing.T, test func(*testing.T, *Broker, *network)) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{time.Now(), make(chan *core.Published, 1000), make(chan *core.Envelope)}
		b := NewBroker(n, slog.New(slog.DiscardHandler))
		defer b.Close()
		test(t, b, n)
	})
}

func TestGaps(t *testing.T) {
	withBroker(t, func(t *testing.T, b *Broker, n *network) {
		first := listen(t, b)
		n.deliver(1, 500, time.Second, "ab") // the earlier messages are older than the subscriber
		n.deliver(1, 502, 0, "c")
		n.deliver(2, 0, 0, "d") // the peer has restarted
		time.Sleep(time.Minute)
		second := listen(t, b)
		n.deliver(2, 2, time.Second, "f")
		n.deliver(2, 1, 0, "e") // overtaken
		n.deliver(2, 3, 0, "")
		n.deliver(2, 3, 0, "g")
		n.deliver(2, 5, 0, "") // only an announcement shows that the last message is lost
		third := listen(t, b)
		n.deliver(3, 1, 0, "i") // the first message of a process is lost
		if got := fmt.Sprint(*first, *second, *third); got != "{abcd.} {fg.} {.}" || b.Stats() != (Stats{DroppedLost: 3}) {
			t.Errorf("the subscribers got %s; %+v", got, b.Stats())
		}
	})
}

func TestOnlyPublishersAnnounce(t *testing.T) {
	withBroker(t, func(t *testing.T, b *Broker, n *network) {
		time.Sleep(time.Minute)
		b.Publish(core.Publication{}, core.Publication{})
		if m := <-n.sent; m.Before != 0 || len(m.Messages) != 2 || n.Mono() != time.Minute {
			t.Errorf("the first envelope is %+v at %v", m, n.Mono())
		}
		for i := range time.Duration(3) {
			if m := <-n.sent; m.Before != 2 || len(m.Messages) != 0 || m.Quiet != (i+1)*announceEvery {
				t.Errorf("an announcement is %+v", m)
			}
		}
	})
}

func TestCloseEndsThePauseAfterAMessage(t *testing.T) {
	withBroker(t, func(t *testing.T, b *Broker, n *network) {
		b.Publish(core.Publication{Data: make([]byte, 100<<10)})
		synctest.Wait()
		b.Close()
		if took := n.Mono(); took > 0 {
			t.Errorf("Close has waited for %v", took)
		}
	})
}

func TestRateIsLimited(t *testing.T) {
	withBroker(t, func(t *testing.T, b *Broker, n *network) {
		large, published := core.Publication{Data: make([]byte, 100<<10)}, uint64(0)
		for ok := true; ok; published++ {
			b.Publish(large)
			_, ok = b.Admit(nil)
		}
		for sent := uint64(0); sent < published; {
			m := <-n.sent
			if m.Before != sent || m.Size() > core.MaxPublishedBytes {
				t.Fatalf("after %d messages come %d bytes from message %d on", sent, m.Size(), m.Before)
			}
			sent += uint64(len(m.Messages))
		}
		if _, ok := b.Admit(nil); !ok || n.Mono().Round(100*time.Millisecond) != time.Second {
			t.Errorf("a full outbox takes %v, and afterwards Admit returns %v", n.Mono(), ok)
		}
	})
}

func TestSubscriptionsAreLimited(t *testing.T) {
	withBroker(t, func(t *testing.T, b *Broker, _ *network) {
		one, other, longest := listen(t, b), listen(t, b), strings.Repeat("?", maxTailBytes)
		for _, l := range []*listener{one, other} { // they share the pattern
			if err := b.Subscribe(l, Pattern, []string{longest}, ignore); err != nil {
				t.Error(err)
			}
		}
		if b.Subscribe(one, Pattern, []string{"*"}, ignore) == nil || b.Subscribe(one, Channel, make([]string, maxIndexBytes/subscriptionBytes), ignore) == nil {
			t.Error("a limit is exceeded")
		}
		b.Remove(one)
		b.Remove(other)
		if got, want := fmt.Sprint(b.index, b.exchange.census), fmt.Sprint(newIndex(b.index.changed), newCensus()); got != want {
			t.Errorf("the index keeps %.200s", got)
		}
	})
}

// The test loses each run of envelopes in turn, also none. No message may arrive with the parts of another one.
func TestLargeMessagesArriveWholeOrNotAtAll(t *testing.T) {
	var o outbox
	sizes := map[byte]int{'a': 1, 'b': 2*PartBytes + 1, 'c': 2 * PartBytes, 'd': PartBytes}
	for _, letter := range []byte("abcd") {
		o.add(core.Publication{Data: bytes.Repeat([]byte{letter}, sizes[letter])})
	}
	const carried = "abbbccd" // the message of each envelope
	var envelopes []*core.Published
	for o.bytes > 0 {
		next, _ := o.take(0)
		envelopes = append(envelopes, next)
	}
	for from := range len(carried) {
		for to := from; to <= len(carried); to++ {
			seen := publishers{}
			var got []byte
			for _, e := range slices.Concat(envelopes[:from], envelopes[to:]) {
				seen.note("n2", 1, e)
				for _, m := range seen.assemble("n2", e) {
					got = append(got, m.Data[0])
					if bytes.Count(m.Data, m.Data[:1]) != sizes[m.Data[0]] {
						t.Errorf("without the envelopes [%d:%d], message %c is damaged", from, to, m.Data[0])
					}
				}
			}
			want := slices.DeleteFunc([]byte("abcd"), func(letter byte) bool { return strings.Contains(carried[from:to], string(letter)) })
			if !bytes.Equal(got, want) {
				t.Errorf("without the envelopes [%d:%d], %q arrive; want %q", from, to, got, want)
			}
		}
	}
}

func TestEventsStayAtTheirNode(t *testing.T) {
	withBroker(t, func(t *testing.T, b *Broker, n *network) {
		l := new(listener)
		if err := b.Subscribe(l, Channel, []string{"+switch-master"}, ignore); err != nil {
			t.Fatal(err)
		}
		event := core.Publication{Channel: []byte("+switch-master"), Data: []byte("a")}
		n.deliver(1, 9, 0, "") // a gap
		b.Announce(event)
		synctest.Wait()
		if l.got != "a" || len(n.sent) > 0 {
			t.Errorf("the subscriber got %q, and the peers %d envelopes", l.got, len(n.sent))
		}
	})
}
