package grpcapi

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Calls and requests in a stream read and change counters, sets and maps.
func TestTypes(t *testing.T) {
	covered := version.NewContext([]byte("k"), version.Clock{}).AppendBinary(nil)
	u := types.Update{Type: types.Map, Changes: []types.Change{
		{Action: types.Put, Field: []byte("name"), Value: []byte("Ada")}, {Action: types.Add, Field: []byte("visits"), Number: 3},
	}}
	user, _ := u.Apply(version.Siblings{}, types.Stamp{Actor: version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1, Seq: 1}}, Wall: 1})
	f := &fake{result: clientop.Result{Code: contract.CodeOK, Set: user.Set, Number: 7, Acknowledged: 2, Fallbacks: 1, Required: 2}}
	to, _ := start(t, f)
	stream, err := to.Stream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	read := &dynamov1.FieldsRequest{Key: []byte("k"), R: 2, Names: [][]byte{[]byte("visits"), []byte("none")}}
	update := &dynamov1.UpdateRequest{Key: []byte("k"), Type: dynamov1.KeyType_KEY_TYPE_MAP, W: 3, Changes: []*dynamov1.Change{
		{Action: dynamov1.Action_ACTION_PUT, Field: []byte("name"), Value: []byte("Ada")},
		{Action: dynamov1.Action_ACTION_ADD, Field: []byte("visits"), Number: 3},
	}}
	if err := stream.Send(&dynamov1.Requests{Requests: []*dynamov1.Request{
		{Id: 1, Op: &dynamov1.Request_Fields{Fields: read}}, {Id: 2, Op: &dynamov1.Request_Update{Update: update}},
	}}); err != nil {
		t.Fatal(err)
	}
	replies := collect(t, stream.Recv, 2)
	wantEnd(t, stream)
	fields, err := to.Fields(t.Context(), read)
	want := &dynamov1.FieldsReply{
		Type: dynamov1.KeyType_KEY_TYPE_MAP, Fields: []*dynamov1.Field{{Name: []byte("visits"), Value: []byte("3")}},
		Replicas: 2, Fallbacks: 1, Required: 2, OptionsApplied: true, Context: covered,
	}
	if err != nil || !proto.Equal(fields, want) || !proto.Equal(replies[1].GetFields(), want) {
		t.Errorf("the fields are %v, %v, and in a stream %v", fields, err, replies[1])
	}
	updated, err := to.Update(t.Context(), update)
	done := &dynamov1.UpdateReply{Number: 7, Replicas: 2, Hinted: 1, Required: 2, Context: covered}
	if err != nil || !proto.Equal(updated, done) || !proto.Equal(replies[2].GetUpdated(), done) {
		t.Errorf("an update returns %v, %v, and in a stream %v", updated, err, replies[2])
	}
	if q := f.asked[len(f.asked)-1]; q.Op != clientop.OpUpdate || string(q.Update.Encode()) != string(u.Encode()) || q.Options.W != 3 {
		t.Errorf("the backend got %+v", q)
	}
	all, err := to.Fields(t.Context(), &dynamov1.FieldsRequest{Key: []byte("k")})
	if err != nil || len(all.Fields) != 2 {
		t.Errorf("all fields are %v, %v", all, err)
	}
	for _, wrong := range []*dynamov1.UpdateRequest{{Key: []byte("k")}, {Key: []byte("k"), Type: dynamov1.KeyType_KEY_TYPE_SET, Changes: update.Changes}} {
		if _, err := to.Update(t.Context(), wrong); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%v is accepted: %v", wrong, err)
		}
	}
}
