package keystate

import (
	"bytes"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

func FuzzRecord(f *testing.F) {
	value := clientop.GuardedValue{Type: types.Value, Data: []byte("x")}
	s := State{Value: value, senders: []sender{{start: 7, open: 3, keep: time.Minute, outcomes: []outcome{{3, 0}, {5, 9}}}}}
	f.Add((&Record{Since: 1, Promised: 9, Accepted: 9, Start: 7, Stored: time.Second, State: s.Encode()}).Encode())
	s.Began, s.Value.TTL = 9, time.Minute
	f.Add((&Record{Promised: 9, Accepted: 9, Ages: true, Born: -time.Second, State: s.Encode()}).Encode())
	value.FromRedis, s.Value.FromRedis = true, true
	s.Stamp, s.aborted, s.Receipts = 11, time.Minute, []Receipt{{ID: 1, Held: []kvstore.Key{kvstore.NewKey("held")}}}
	s.Hold = &Hold{ID: 2, Last: kvstore.NewKey("last"), LastStamp: 3, value: &value}
	f.Add((&Record{Promised: 11, Accepted: 11, State: s.Encode()}).Encode())
	f.Add((&Tenure{Since: 1, Floor: 2, Copied: 3}).Encode())
	f.Add((&Tenure{Sealed: 3, Promises: []Promise{{Key: kvstore.NewGuardedKey(1, kvstore.NewKey("large")), Ballot: 4}}}).Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		_, tenureErr := DecodeTenure(b)
		r, recordErr := DecodeRecord(b)
		first, stateErr := DecodeState(r.State)
		if tenureErr == nil || recordErr != nil || stateErr != nil {
			return
		}
		if second, err := DecodeState(first.Encode()); err != nil || !bytes.Equal(second.Encode(), first.Encode()) {
			t.Errorf("%+v is decoded as %+v, %v", first, second, err)
		}
	})
}
