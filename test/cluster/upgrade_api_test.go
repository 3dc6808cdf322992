//go:build upgrade

package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	remote "github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// api is an interface of the nodes for clients. An api has one caller at a time.
type api interface {
	// change executes a command. With an error the outcome is audit.NotWritten or audit.Unknown. If the
	// error is not one that a change of the cluster excuses, it wraps errUnexpected.
	change(c command) (audit.Outcome, error)
	// read returns the content of a key.
	read(typ keyType, key string) (content, error)
}

var errUnexpected = errors.New("unexpected answer")

// excused are the codes of errors that clients get while nodes stop, start and fail.
var excused = []string{"quorum", "timeout", "overloaded", "not_ready", "stopped", "unsupported"}

// apiTimeout is the timeout of requests. It is longer than a node needs to notice that another one is
// dead.
const apiTimeout = 10 * time.Second

// httpAPI sends each request to the node that pick returns.
type httpAPI struct{ pick func() *process }

func (o httpAPI) change(c command) (audit.Outcome, error) {
	method, path, body := httpRequest(c)
	a, err := o.pick().request(apiTimeout, method, path, []byte(body), nil)
	if err != nil {
		return outcomeOf(err), err
	}
	return a.outcome()
}

// httpRequest returns the request for a command.
func httpRequest(c command) (method, path, body string) {
	post := func(typ keyType, format string, args ...any) (string, string, string) {
		return http.MethodPost, "/v1/" + string(typ) + "/" + url.PathEscape(c[1]), fmt.Sprintf(format, args...)
	}
	switch c[0] {
	case "SET":
		path = "/v1/kv/" + url.PathEscape(c[1]) + "?overwrite"
		if len(c) > 3 {
			path += "&ttl=" + c[4] + "ms"
		}
		return http.MethodPut, path, c[2]
	case "DEL":
		_, path, _ = post(isSet, "") // deletes a key of any type
		return http.MethodDelete, path, ""
	case "INCRBY":
		return post(isCounter, `{"add":%s}`, c[2])
	case "SADD":
		return post(isSet, `{"add":[%q]}`, c[2])
	case "SREM":
		return post(isSet, `{"remove":[%q]}`, c[2])
	case "HSET":
		return post(isMap, `{"put":{%q:%q}}`, c[2], c[3])
	case "HDEL":
		return post(isMap, `{"remove":[%q]}`, c[2])
	case "HINCRBY":
		return post(isMap, `{"add":{%q:%s}}`, c[2], c[3])
	}
	panic(c[0])
}

// outcome returns the outcome of a write from its answer.
func (a *answer) outcome() (audit.Outcome, error) {
	if a.Status == http.StatusOK || a.Status == http.StatusNoContent {
		return audit.Done, nil
	}
	var body struct {
		Error struct{ Code, Outcome string }
	}
	err := fmt.Errorf("status %d: %s", a.Status, a.Body)
	if json.Unmarshal(a.Body, &body) != nil || !slices.Contains(excused, body.Error.Code) {
		err = fmt.Errorf("%w: %w", errUnexpected, err)
	}
	if body.Error.Outcome == "not_written" {
		return audit.NotWritten, err
	}
	return audit.Unknown, err
}

// outcomeOf returns the outcome of a write whose connection has failed.
func outcomeOf(err error) audit.Outcome {
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
		return audit.NotWritten
	}
	return audit.Unknown
}

func (o httpAPI) read(typ keyType, key string) (content, error) {
	a, err := o.pick().request(apiTimeout, http.MethodGet, "/v1/"+string(typ)+"/"+url.PathEscape(key), nil, nil)
	if err != nil || a.Status == http.StatusNotFound {
		return nil, err
	}
	var body struct {
		Value    int64
		Members  []string
		Fields   content
		Siblings []struct {
			Data      []byte
			Timestamp time.Time
		}
	}
	if a.Status == http.StatusOK && typ == isValue {
		return content{"": string(a.Body)}, nil
	}
	if a.Status != http.StatusOK && a.Status != http.StatusMultipleChoices {
		return nil, fmt.Errorf("status %d: %s", a.Status, a.Body)
	}
	if err := json.Unmarshal(a.Body, &body); err != nil {
		return nil, err
	}
	switch typ {
	case isValue: // the latest one counts, as in Redis
		latest := body.Siblings[0]
		for _, s := range body.Siblings {
			if s.Timestamp.After(latest.Timestamp) {
				latest = s
			}
		}
		return content{"": string(latest.Data)}, nil
	case isCounter:
		return content{"": strconv.FormatInt(body.Value, 10)}, nil
	case isSet:
		return members(body.Members), nil
	default:
		return body.Fields, nil
	}
}

// members returns the content of a set.
func members(names []string) content {
	c := content{}
	for _, name := range names {
		c[name] = ""
	}
	return c
}

// goAPI uses the Go client.
type goAPI struct{ *remote.Client }

func (o goAPI) change(c command) (audit.Outcome, error) {
	ctx, cancel := context.WithTimeout(context.Background(), apiTimeout)
	defer cancel()
	err := o.run(ctx, c)
	if err == nil {
		return audit.Done, nil
	}
	expected := false
	for _, kind := range []error{remote.ErrQuorum, remote.ErrTimeout, remote.ErrOverloaded, remote.ErrUnsupported} {
		expected = expected || errors.Is(err, kind)
	}
	outcome := audit.Unknown
	if failed, ok := errors.AsType[*remote.Error](err); ok && failed.Outcome == remote.NotWritten {
		outcome = audit.NotWritten
	}
	if !expected {
		err = fmt.Errorf("%w: %w", errUnexpected, err)
	}
	return outcome, err
}

func (o goAPI) run(ctx context.Context, c command) (err error) {
	key := c[1]
	switch c[0] {
	case "SET":
		options := []remote.Option{remote.Overwrite()}
		if len(c) > 3 {
			options = append(options, remote.WithTTL(time.Duration(number64(c[4]))*time.Millisecond))
		}
		_, err = o.Put(ctx, key, []byte(c[2]), nil, options...)
	case "DEL":
		_, err = o.Delete(ctx, key, nil, remote.Overwrite())
	case "INCRBY":
		_, err = o.Counter(key).Add(ctx, number64(c[2]))
	case "SADD":
		err = o.Set(key).Add(ctx, c[2])
	case "SREM":
		err = o.Set(key).Remove(ctx, c[2])
	case "HSET":
		err = o.Map(key).Put(ctx, c[2], []byte(c[3]))
	case "HDEL":
		err = o.Map(key).Remove(ctx, c[2])
	case "HINCRBY":
		_, err = o.Map(key).Add(ctx, c[2], number64(c[3]))
	default:
		panic(c[0])
	}
	return err
}

// number64 returns the number in a command.
func number64(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		panic(err)
	}
	return n
}

func (o goAPI) read(typ keyType, key string) (content, error) {
	ctx, cancel := context.WithTimeout(context.Background(), apiTimeout)
	defer cancel()
	switch typ {
	case isSet:
		names, err := o.Set(key).Members(ctx)
		return members(names), err
	case isMap:
		fields, err := o.Map(key).All(ctx)
		c := content{}
		for name, value := range fields {
			c[name] = string(value)
		}
		return c, err
	default:
	}
	r, err := o.Get(ctx, key)
	if errors.Is(err, remote.ErrKeyNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	latest := slices.MaxFunc(r.Values, func(a, b remote.Version) int { return a.Timestamp.Compare(b.Timestamp) })
	return content{"": string(latest.Data)}, nil
}
