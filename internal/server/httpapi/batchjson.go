package httpapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// batchJSON is the body of a batch.
type batchJSON struct {
	Requests batchRequests `json:"requests"`
}

const batchExample = `{"requests":[{"op":"get","key":"a"},{"op":"put","key":"b","value":"text","overwrite":true}]}`

// batchRequestJSON is a get, put or delete in a batch. Its fields mean the same as the parameters and headers of a single
// request.
type batchRequestJSON struct {
	Op string `json:"op"` // get, put or delete
	keyJSON
	sortKeyJSON
	DB             *uint64 `json:"db,omitempty"` // makes a get read the guarded key in this database
	Value          *string `json:"value,omitempty"`
	ValueBase64    []byte  `json:"value_base64,omitempty"` // instead of value
	Context        string  `json:"context,omitempty"`
	Overwrite      bool    `json:"overwrite,omitempty"`
	TTL            string  `json:"ttl,omitempty"`
	Expires        string  `json:"expires,omitempty"`
	IdempotencyKey string  `json:"idempotency_key,omitempty"`
	Seen           string  `json:"seen,omitempty"`
	Latest         bool    `json:"latest,omitempty"`
	// Receipts are those of the client's earlier writes of the key.
	Receipts []string `json:"receipts,omitempty"`
}

// batchResultsJSON is the answer to a batch.
type batchResultsJSON struct {
	Results []batchResultJSON `json:"results"` // in the order of the requests
}

// batchResultJSON is the result of one request of a batch.
type batchResultJSON struct {
	Values  []valueJSON `json:"values,omitempty"`  // that a get has found
	Context string      `json:"context,omitempty"` // for a later write; also the get of a deleted key has one
	Version string      `json:"version,omitempty"` // of a guarded key that a get has found
	Receipt string      `json:"receipt,omitempty"` // of a write, if the batch has the Dynamo-Attempt header
	Error   *failure    `json:"error,omitempty"`   // absent after a success
}

// batchRequests is the list of a batch.
type batchRequests []batchRequestJSON

// UnmarshalJSON stops at maxBatch requests, because a small body could make the decoder allocate a hundred times its size.
func (b *batchRequests) UnmarshalJSON(list []byte) error {
	d := json.NewDecoder(bytes.NewReader(list))
	d.DisallowUnknownFields()
	if t, _ := d.Token(); t != json.Delim('[') {
		return errors.New("requests is not a list")
	}
	for d.More() {
		if len(*b) == maxBatch {
			return fmt.Errorf("it has more than %d requests", maxBatch)
		}
		var one batchRequestJSON
		if err := d.Decode(&one); err != nil {
			return fmt.Errorf("request %d: %w", len(*b)+1, plainJSONError(err))
		}
		*b = append(*b, one)
	}
	return nil
}

// parse returns the request, which has the options of its batch. After an error it has at least an operation.
func (in *batchRequestJSON) parse(of params, keyOf func(*batchRequestJSON) (kvstore.Key, error)) (c *keyRequest, err error) {
	ops := map[string]clientop.Op{"get": clientop.OpGet, "put": clientop.OpPut, "delete": clientop.OpDelete}
	c = &keyRequest{Op: ops[in.Op], Options: of.options, params: of}
	c.Options.Overwrite, c.Options.Latest, c.Value = in.Overwrite, in.Latest, in.ValueBase64
	if in.Value != nil {
		c.Value = []byte(*in.Value)
	}
	if c.Op.IsWrite() {
		c.Options.Repair = clientop.RepairBackground // the parameter is for the gets
	}
	if err := in.checkFields(c.Op); err != nil {
		return c, err
	}
	if c.Key, err = keyOf(in); err != nil {
		return c, err
	}
	if in.DB != nil {
		return c, in.parseGuarded(c)
	}
	if token := in.Context + in.Seen; token != "" {
		if err = rules.SetToken(&c.Request, token); err != nil {
			return c, err
		}
	}
	if in.IdempotencyKey != "" {
		c.Options.WriteID, err = rules.WriteIDFrom(in.IdempotencyKey)
		c.Options.Repeat = clientop.RepeatNamed
	}
	return c, cmp.Or(err, in.parseLifetime(c))
}

// checkFields refuses fields that do not fit the operation or each other.
func (in *batchRequestJSON) checkFields(op clientop.Op) error {
	switch {
	case op == 0:
		return rules.Invalidf("op is %.20q; it must be get, put or delete", in.Op)
	case in.Key != "" && in.KeyBase64 != nil, in.Row != "" && in.RowBase64 != nil, in.Value != nil && in.ValueBase64 != nil:
		return rules.Invalidf("the key or the value is given as text and in base64; use one of them")
	case (op == clientop.OpPut) != (in.Value != nil || in.ValueBase64 != nil):
		return rules.Invalidf("a put needs value or value_base64, and other requests must not have them")
	case op == clientop.OpGet && (in.Context != "" || in.IdempotencyKey != "" || len(in.Receipts) > 0):
		return rules.Invalidf("context, idempotency_key and receipts are only allowed for writes; a get covers the context in seen")
	case op != clientop.OpGet && in.Seen != "":
		return rules.Invalidf("seen is only allowed for gets; use context to say which versions the write replaces")
	}
	return nil
}

// parseGuarded turns a request into the get of a guarded key.
func (in *batchRequestJSON) parseGuarded(c *keyRequest) error {
	hasOptions := in.Seen != "" || in.Latest || in.Overwrite || in.TTL != "" || in.Expires != ""
	if c.Op != clientop.OpGet || c.Key.IsRow() || hasOptions {
		return rules.Invalidf("db is only allowed in a get that has a key and no other fields; write guarded keys at %s{key}", guardedPrefix)
	}
	database, err := rules.DatabaseOf(*in.DB)
	// The quorum options of the batch are for its ordinary keys. A majority decides each read of a guarded key.
	c.Op, c.Options, c.Guarded = clientop.OpGuardedGet, clientop.Options{}, &clientop.Guarded{Database: database}
	return err
}

func (in *batchRequestJSON) parseLifetime(c *keyRequest) error {
	var ttlErr, expiresErr, err error
	if in.TTL != "" {
		c.lifetime.TTL, ttlErr = parseTTL(in.TTL)
	}
	if in.Expires != "" {
		c.lifetime.Expires, expiresErr = parseExpires(in.Expires)
	}
	if err = c.SetLifetime(c.lifetime, time.Now()); err != nil {
		err = rules.Invalidf("%v", err)
	}
	return cmp.Or(ttlErr, expiresErr, err)
}
