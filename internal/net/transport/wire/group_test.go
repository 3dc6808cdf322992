package wire

import (
	"testing"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

func TestMalformedGroup(t *testing.T) {
	reads, valid := &core.Group{Members: []core.GroupMember{{Req: 1, Key: core.NewKey("key"), Digest: 2}}}, new(dynamov1.Group)
	new(Encoder).group(valid, reads)
	if m, err := group(valid); err != nil || m.(*core.Group).Writes {
		t.Fatalf("a group of reads is decoded as %+v: %v", m, err)
	}
	for name, in := range map[string]*dynamov1.Group{
		"no member":        {},
		"too many members": {Count: 1 << 31},
		"a missing member": {Count: 2, Members: valid.Members},
		"a further byte":   {Count: 1, Members: append(valid.Members, 0)},
		"a further set":    {Count: 1, Members: valid.Members, Sets: make([][]byte, 2)},
		"an invalid set":   {Count: 1, Members: valid.Members, Sets: [][]byte{{0xff}}},
	} {
		if _, err := group(in); err == nil {
			t.Errorf("a group with %s is accepted", name)
		}
	}
	for _, size := range []int{usualAnswerBytes + 1, (core.MaxGroupMembers + 1) * usualAnswerBytes} {
		if _, err := groupReply(&dynamov1.GroupReply{Answers: make([]byte, size)}); err == nil {
			t.Errorf("a reply of %d bytes is accepted", size)
		}
	}
}
