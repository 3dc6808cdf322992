package core

import "time"

const (
	// MaxPublishedBytes limits the sum of Publication.Size in a Published. A larger envelope would be split by the transport, and later
	// ones could overtake it.
	MaxPublishedBytes = 250 << 10
	// MaxPublicationData limits the data of a message. One that does not fit into a Published is sent in parts.
	MaxPublicationData = 2 << 20
	// PublicationBytes is the memory of a Publication beside its channel and its data.
	PublicationBytes = 48
)

// Published carries the messages that clients of Redis have published at its sender. Envelope.Start names the sender's process,
// which counts its messages. It has no reply, and is never sent again.
type Published struct {
	Before   uint64        // the number of messages that the process has sent before these
	Quiet    time.Duration // the time since it has sent the last of them
	Messages []Publication // none: the sender only announces Before

	// A part of a large message is alone in Messages, and counts as a message for Before.
	Offset int  // the bytes of data in the earlier parts
	More   bool // another part follows
}

func (*Published) message() {}

// IsPart reports whether p carries a part of a large message.
func (p *Published) IsPart() bool { return p.Offset > 0 || p.More }

// Size returns the memory of the messages in bytes.
func (p *Published) Size() (n int) {
	for _, m := range p.Messages {
		n += m.Size()
	}
	return n
}

// Publication is a message for the subscribers of a channel. It is immutable.
type Publication struct{ Channel, Data []byte }

// Size returns the memory of the message in bytes, which exceeds the length of its encoding.
func (p Publication) Size() int { return PublicationBytes + len(p.Channel) + len(p.Data) }
