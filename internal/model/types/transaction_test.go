package types

import (
	"bytes"
	"testing"
	"time"
)

// FuzzTransaction checks that what is decoded as a transaction or a snapshot is encoded without a loss.
func FuzzTransaction(f *testing.F) {
	found := &Snapshot{Type: Map, Fields: []Field{{Name: []byte("a"), Value: []byte("1")}}, Expires: 5}
	all := (&Update{Transaction: &Transaction{Expected: found.Digest(), Waited: time.Second, Steps: []Step{
		{Kind: StepPut, If: IfMissing, Value: []byte("v"), Expires: 7}, {Update: ExpireUpdate(), If: IfEarlier}, {Kind: StepDelete},
	}}}).Encode()
	if u, err := DecodeUpdate(all); err != nil || !bytes.Equal(u.Encode(), all) {
		f.Fatalf("decoded %+v, %v", u.Transaction, err)
	}
	f.Add(all)
	f.Add(found.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if u, err := DecodeUpdate(b); err == nil {
			if again, err := DecodeUpdate(u.Encode()); err != nil || !bytes.Equal(again.Encode(), u.Encode()) || u.Size() != len(u.Encode()) {
				t.Errorf("the update %x of size %d becomes %+v, %v", u.Encode(), u.Size(), again, err)
			}
		}
		if s, err := DecodeSnapshot(b); err == nil {
			if again, err := DecodeSnapshot(s.Encode()); err != nil || !bytes.Equal(again.Digest(), s.Digest()) {
				t.Errorf("the snapshot %+v becomes %+v, %v", s, again, err)
			}
		}
	})
}

func TestMalformedTransactions(t *testing.T) {
	for name, step := range map[string]Step{
		"nested":          {Update: &Update{Transaction: &Transaction{}}},
		"no change":       {Update: &Update{Type: Set}},
		"unknown kind":    {Kind: StepDelete + 1},
		"without a field": {Kind: StepPut, If: IfNoField},
	} {
		if _, err := DecodeUpdate((&Update{Transaction: &Transaction{Steps: []Step{step}}}).Encode()); err == nil {
			t.Errorf("%s: the transaction is accepted", name)
		}
	}
}
