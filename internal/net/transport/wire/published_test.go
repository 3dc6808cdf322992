package wire

import (
	"reflect"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

func TestLargestPublishedIsNotSplit(t *testing.T) {
	m := &core.Published{Messages: []core.Publication{{Data: make([]byte, core.MaxPublishedBytes-core.PublicationBytes)}}}
	if _, err := published(encodePublished(m)); err != nil || Size(&core.Envelope{Msg: m}) > MaxUnsplitBytes {
		t.Errorf("it has %d bytes, and is decoded with the error %v", Size(&core.Envelope{Msg: m}), err)
	}
}

func TestMalformedPublished(t *testing.T) {
	for name, in := range map[string]*peerpb.Published{
		"no data":           {Messages: []byte("\x01a")},
		"cut off":           {Messages: []byte("\x01a\x05b")},
		"too many messages": {Messages: make([]byte, core.MaxPublishedBytes)},
		"empty part":        {More: true},
		"too long in parts": {Messages: []byte("\x01a\x01b"), Offset: core.MaxPublicationData},
		"negative time":     {Quiet: 1 << 63},
	} {
		if _, err := published(in); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}

func TestSeveralPublishedMessages(t *testing.T) {
	want := &core.Published{Messages: []core.Publication{{Channel: []byte("a"), Data: []byte("b")}, {Channel: []byte("c"), Data: []byte("d")}}}
	if got, err := published(encodePublished(want)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}
