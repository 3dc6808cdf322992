package grpcapi

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

func guardedResult(code contract.Code, typ types.Type) clientop.Result {
	return clientop.Result{Code: code, Guarded: &clientop.GuardedValue{Type: typ, Data: []byte("ann"), Version: 7, Expires: 9}}
}

func TestGuardedCalls(t *testing.T) {
	f := &fake{result: guardedResult(contract.CodeOK, types.Value)}
	to, _ := start(t, f)
	ctx, key := t.Context(), []byte("k")
	got, err := to.guarded.Get(ctx, &dynamov1.GuardedGetRequest{Key: key})
	if want := (&dynamov1.GuardedValue{Version: 7, Data: []byte("ann"), Expires: 9}); err != nil || !proto.Equal(got, want) || f.asked[0].Guarded.Database != 1 {
		t.Errorf("a get returns %v, %v", got, err)
	}
	ifVersion := &dynamov1.Condition{Kind: dynamov1.ConditionKind_CONDITION_KIND_IF_VERSION, Version: 5, Losses: 2}
	written, err := to.guarded.Put(ctx, &dynamov1.GuardedPutRequest{Key: key, Database: 3, Condition: ifVersion, Value: []byte("bob"), Ttl: 1e9})
	g := f.asked[1].Guarded
	if w := g.Write; err != nil || written.GetVersion() != 7 || g.Database != 3 || w.If != clientop.IfVersion || w.Version != 5 || w.Losses != 2 ||
		string(w.Value.Data) != "bob" || w.Value.Expires == 0 {
		t.Errorf("a put returns %v, %v, and the backend got %+v", written, err, g)
	}

	f.result = guardedResult(contract.CodeConditionFailed, types.Value)
	_, err = to.guarded.Delete(ctx, &dynamov1.GuardedDeleteRequest{Key: key, Condition: ifVersion})
	code, detail := failureOf(t, err)
	if code != codes.FailedPrecondition || detail.Reason != dynamov1.Reason_REASON_CONDITION_FAILED || detail.Version != 7 || detail.Present != nil ||
		f.asked[2].Guarded.Write.Value.Exists() {
		t.Errorf("a lost delete: %v, %v", code, detail)
	}

	f.result = guardedResult(contract.CodeOK, types.Set)
	_, err = to.guarded.Get(ctx, &dynamov1.GuardedGetRequest{Key: key})
	if _, detail = failureOf(t, err); detail.Reason != dynamov1.Reason_REASON_WRONG_TYPE {
		t.Errorf("a get of a set: %v", detail)
	}

	f.result = clientop.Result{Code: contract.CodeNotFound, Guarded: new(clientop.GuardedValue)}
	if got, err = to.guarded.Get(ctx, &dynamov1.GuardedGetRequest{Key: key}); err != nil || got.GetVersion() != 0 {
		t.Errorf("a get of a missing key returns %v, %v", got, err)
	}
}

func TestRefusedGuardedCalls(t *testing.T) {
	f, key := new(fake), []byte("k")
	to, _ := start(t, f)
	for text, m := range map[string]*dynamov1.GuardedPutRequest{
		"the key is empty":          {},
		"the database is 257":       {Key: key, Database: 257},
		"the kind of the condition": {Key: key, Condition: &dynamov1.Condition{Kind: 256}},
		"has a version":             {Key: key, Condition: &dynamov1.Condition{Version: 5}},
		"only allowed in a stream":  {Key: key, Condition: &dynamov1.Condition{ReturnPresent: true}},
		"which is in the past":      {Key: key, Expires: 1},
		"the value has more than":   {Key: key, Value: make([]byte, clientop.SmallGuardedBytes+1)},
	} {
		_, err := to.guarded.Put(t.Context(), m)
		code, detail := failureOf(t, err)
		if code != codes.InvalidArgument || !strings.Contains(detail.Message, text) || detail.Outcome != dynamov1.WriteOutcome_WRITE_OUTCOME_NOT_WRITTEN || f.count() != 0 {
			t.Errorf("%v, %v; want %q", code, detail, text)
		}
	}
}

// A write that has lost shows the version to each user who may write, and the value only to one who may read and has
// asked for it.
func TestWhoSeesThePresentValue(t *testing.T) {
	f := &fake{result: guardedResult(contract.CodeConditionFailed, types.Value)}
	ann := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer ann:the secret")
	stream, err := dynamov1.NewKVClient(dialWithUsers(t, f)).Stream(ann)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		key          string
		asks         bool
		version      uint64
		valueIsShown bool
	}{{"cart/1", true, 7, true}, {"cart/1", false, 7, false}, {"inbox/1", true, 7, false}, {"user/1", true, 0, false}} {
		put := &dynamov1.GuardedPutRequest{
			Key: []byte(c.key), Database: 2, Condition: &dynamov1.Condition{Kind: dynamov1.ConditionKind_CONDITION_KIND_IF_MISSING, ReturnPresent: c.asks},
		}
		if err := stream.Send(&dynamov1.Requests{Requests: []*dynamov1.Request{{Id: 1, Op: &dynamov1.Request_GuardedPut{GuardedPut: put}}}}); err != nil {
			t.Fatal(err)
		}
		got := collect(t, stream.Recv, 1)[1].GetFailure()
		if got == nil || got.Version != c.version || (string(got.GetPresent().GetData()) == "ann") != c.valueIsShown {
			t.Errorf("%+v: %v", c, got)
		}
	}
	wantEnd(t, stream)
}

func TestRightsOfGuardedCalls(t *testing.T) {
	to := dynamov1.NewGuardedClient(dialWithUsers(t, &fake{result: guardedResult(contract.CodeOK, types.Value)}))
	ann := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer ann:the secret")
	allowed := func(_ any, err error) bool { return status.Code(err) != codes.PermissionDenied }
	for name, want := range map[string]struct{ read, write bool }{"cart/1": {true, true}, "inbox/1": {false, true}, "user/1": {}} {
		key := []byte(name)
		get, keys := allowed(to.Get(ann, &dynamov1.GuardedGetRequest{Key: key})), allowed(to.Keys(ann, &dynamov1.GuardedKeysRequest{Prefix: key}))
		put, del := allowed(to.Put(ann, &dynamov1.GuardedPutRequest{Key: key})), allowed(to.Delete(ann, &dynamov1.GuardedDeleteRequest{Key: key}))
		if get != want.read || keys != want.read || put != want.write || del != want.write {
			t.Errorf("%s: get %t, keys %t, put %t, delete %t; want %+v", name, get, keys, put, del, want)
		}
	}
}
