//go:build long

package interfaces

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/store"
)

// This file has the parts of the drivers for ranges, watches and waits.

// beside puts the value of a wait through a driver while that waits, and returns the answer to the wait.
func beside(ctx context.Context, d driver, q *request, wait func() (answer, error)) ([]answer, error) {
	put, written := new(*q), make(chan error)
	if put.op, put.options = "put", maps.Clone(q.options); !q.guarded {
		put.options["overwrite"] = "true"
	}
	go func() {
		_, err := d.do(ctx, put)
		written <- err
	}()
	a, err := wait()
	return []answer{a}, errors.Join(err, <-written)
}

// endOfList stands for the event that ends the first list of a watch.
func endOfList() answer { return answer{key: "listed"} }

func (c *goCall) rows(ctx context.Context) (all []answer) {
	rows, o := c.store.Collection(c.key), c.options
	if c.op == "rows" {
		r := store.Range{From: o["from"], To: o["to"], Prefix: o["prefix"], Reverse: c.has("reverse"), Limit: int(number(cmp.Or(o["most"], "0")))}
		for e, err := range rows.Range(ctx, r, c.with...) {
			all = append(all, withError(answerOfEntry(&e), err))
		}
		return all
	}
	for e, err := range rows.Watch(ctx, o["prefix"], c.with...) {
		if e.Kind == store.EventCurrent {
			break
		}
		if e.Kind == store.EventListed {
			return append(all, endOfList())
		}
		if e.Kind != store.EventReset {
			all = append(all, withError(answerOfEntry(&e.Row), err))
		}
	}
	return all
}

func (c *goCall) wait(ctx context.Context) ([]answer, error) {
	if c.guarded {
		g := c.store.Guarded(c.key)
		first, err := g.Get(ctx)
		return beside(ctx, c.goDriver, c.request, func() (a answer, _ error) {
			v, waited := g.Wait(ctx, first.Version, time.Minute)
			a.addValue(v.Data, v.Expires)
			a.version = &v.Version
			return a, errors.Join(err, waited)
		})
	}
	first, err := c.keys.Get(ctx, c.key)
	return beside(ctx, c.goDriver, c.request, func() (answer, error) {
		r, waited := c.keys.Get(ctx, c.key, store.WaitWhile(first, time.Minute))
		return answerOfRead(r), errors.Join(err, waited)
	})
}

// rows reads a page, or a watch until it is current.
func (d httpDriver) rows(ctx context.Context, c *httpCall) (all []answer, err error) {
	response, err := d.client.Do(must(http.NewRequestWithContext(ctx, c.method, "http://"+d.addr+c.path+"?"+c.query.Encode(), http.NoBody)))
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // after reading only
	for lines := json.NewDecoder(response.Body); lines.More(); {
		var line struct {
			document
			Listed bool `json:"listed"`
		}
		if err := lines.Decode(&line); err != nil || line.Current {
			return all, err
		}
		if line.Listed {
			return append(all, endOfList()), nil
		}
		for _, row := range append(line.Rows, line.document) {
			if a := row.answer(); a.key != "" || a.code != "" {
				all = append(all, a)
			}
		}
	}
	return all, nil
}

func (d httpDriver) wait(ctx context.Context, q *request, c *httpCall) ([]answer, error) {
	c.query.Set("wait", "1m")
	_, _, err := d.send(ctx, c)
	c.header.Set("If-None-Match", c.tag)
	return beside(ctx, d, q, func() (answer, error) {
		_, a, waited := d.send(ctx, c)
		return a, errors.Join(err, waited)
	})
}

// rowConn sends the calls for a key as those for a row of the collection with that name.
type rowConn struct {
	grpc.ClientConnInterface
	row string
}

func (c rowConn) Invoke(ctx context.Context, _ string, in, out any, _ ...grpc.CallOption) error {
	fieldFor := func(outer, inner protoreflect.Message) protoreflect.FieldDescriptor {
		for i, fields := 0, outer.Descriptor().Fields(); ; i++ {
			if fields.Get(i).Message() == inner.Descriptor() {
				return fields.Get(i)
			}
		}
	}
	op := in.(proto.Message).ProtoReflect()
	key := op.Descriptor().Fields().ByName("key")
	request := &pb.RowRequest{Collection: op.Get(key).Bytes()}
	op.Set(key, protoreflect.ValueOfBytes([]byte(c.row)))
	request.ProtoReflect().Set(fieldFor(request.ProtoReflect(), op), protoreflect.ValueOfMessage(op))
	reply, err := pb.NewRowsClient(c.ClientConnInterface).Do(ctx, request)
	if result := out.(proto.Message); err == nil {
		proto.Merge(result, reply.ProtoReflect().Get(fieldFor(reply.ProtoReflect(), result.ProtoReflect())).Message().Interface())
	}
	return err
}

func (d grpcDriver) rows(ctx context.Context, q *request) (all []answer, err error) {
	service := pb.NewRowsClient(d.conn)
	add := func(rows []*pb.Row) {
		for _, row := range rows {
			a := answerOfContent(row.GetContent())
			a.key = string(row.GetSortKey())
			all = append(all, a)
		}
	}
	if q.op == "rows" {
		page, err := call(ctx, service.Range, &pb.RangeRequest{Collection: []byte(q.key)}, q)
		add(page.GetRows())
		return all, err
	}
	stream, err := call(ctx, service.Watch, &pb.WatchRequest{Collection: []byte(q.key)}, q)
	for reply := new(pb.WatchReply); err == nil && !reply.GetCurrent(); add(reply.GetRows()) {
		reply, err = stream.Recv()
	}
	return all, err
}

func (d grpcDriver) wait(ctx context.Context, q *request) ([]answer, error) {
	wait, key := &pb.Wait{Time: uint64(time.Minute)}, []byte(q.key)
	get := func() (a answer, err error) {
		if q.guarded {
			r, err := pb.NewGuardedClient(d.conn).Get(ctx, &pb.GuardedGetRequest{Key: key, Wait: wait})
			a.addValue(r.GetData(), timeOf(r.GetExpires()))
			wait.Tag, a.version = r.GetVersion(), new(r.GetVersion())
			return a, err
		}
		r, err := pb.NewKVClient(d.conn).Get(ctx, &pb.GetRequest{Key: key, Wait: wait})
		wait.Tag = r.GetTag()
		return answerOfGet(r), err
	}
	if _, err := get(); err != nil {
		return nil, err
	}
	return beside(ctx, d, q, get)
}
