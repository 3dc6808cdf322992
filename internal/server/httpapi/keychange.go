package httpapi

import (
	"cmp"
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// maxChangeTime limits for how long a change is computed again, because other parts of its key keep changing.
	maxChangeTime = time.Second

	// changeOverhead is how much the body of a change may exceed the limit of a value. It has the old and the new value in base64.
	changeOverhead = 1 << 20
)

// changeContent changes one part of a key of any type, unless another client has changed that part.
func (s *Server) changeContent(w http.ResponseWriter, r *http.Request) {
	read, readErr := s.parseContentRead(r)
	cond, err := parseCondition(r.Header)
	write := &keyRequest{Op: clientop.OpUpdate, Key: read.Key, params: read.params}
	if read.Op.IsGuarded() {
		write.Op = clientop.OpGuardedWrite
	}
	if err := cmp.Or(readErr, err); err != nil {
		s.fail(w, r, refusal(write.Op, err))
		return
	}
	limits := s.Limits
	limits.MaxValueBytes += changeOverhead
	body, release, ok := s.readValueWithin(w, r, write, limits)
	if !ok {
		return
	}
	defer release()
	change, err := s.parseContentChange(body, cond, read.Op.IsGuarded())
	if err != nil {
		s.fail(w, r, refusal(write.Op, err))
		return
	}
	result, err := s.executeChange(w, r, read, change)
	if err != nil {
		s.fail(w, r, refusal(write.Op, err))
		return
	}
	s.answerChange(w, r, write, result)
}

// executeChange reads the key, tests the condition of the change, and writes on condition that the key is still as it was read.
func (s *Server) executeChange(w http.ResponseWriter, r *http.Request, read *keyRequest, change *contentChange) (clientop.Result, error) {
	began := time.Now()
	for {
		found := s.do(w, r, read.clone())
		if found.Code != contract.CodeOK && found.Code != contract.CodeNotFound {
			found.Outcome = clientop.NotWritten
			return found, nil
		}
		now := time.Now()
		content, err := contentIn(read.Op, &found, now.UnixNano())
		if err != nil {
			return clientop.Result{}, &rules.Refused{Code: contract.CodeWrongType, Message: "the key has a type that this release does not know"}
		}
		if code := change.test(&content, found.Guarded); code != contract.CodeOK {
			return clientop.Result{Code: code, Outcome: clientop.NotWritten, Guarded: cmp.Or(found.Guarded, new(clientop.GuardedValue))}, nil
		}

		write := &keyRequest{Key: read.Key, params: read.params}
		if read.Op.IsGuarded() {
			err = s.setGuardedChange(&write.Request, read.Guarded.Database, found.Guarded, change, now)
		} else {
			err = setOrdinaryChange(&write.Request, &found, change, now, now.Sub(began))
		}
		if err != nil {
			return clientop.Result{}, err
		}
		result := s.do(w, r, write)
		// The write also loses against a change of another part of the key. The next read tells whether that is a conflict.
		hasLost := result.Code == contract.CodeConditionFailed && result.Outcome != clientop.Unknown
		if !hasLost || time.Since(began) > maxChangeTime {
			return result, nil
		}
	}
}

// clone returns a copy of a read that has not run yet, because the backend may change its request.
func (c *keyRequest) clone() *keyRequest {
	next := *c
	if c.Guarded != nil {
		next.Guarded = new(*c.Guarded)
	}
	return &next
}

func (s *Server) answerChange(w http.ResponseWriter, r *http.Request, write *keyRequest, result clientop.Result) {
	lost := result.Code == contract.CodeConditionFailed
	if write.Op.IsGuarded() {
		if result.Code == contract.CodeOK || lost && result.Guarded.Exists() {
			setETag(w, result.Guarded.Version)
		}
	} else {
		h := head{}
		h.result(&write.Request, &result)
		h.setIn(w.Header())
	}
	switch {
	case result.Code == contract.CodeOK:
		s.writeHeader(w, http.StatusNoContent)
	case lost && !write.Op.IsGuarded(): // it has no version
		if result.Outcome == clientop.Unknown {
			// An earlier attempt of this write may be the change that the owner has found.
			s.fail(w, r, failed(write.Op, clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}))
			return
		}
		s.fail(w, r, refusal(write.Op, &rules.Refused{Code: result.Code, Message: "another client has written the key; nothing was written"}))
	default:
		s.fail(w, r, failed(write.Op, result))
	}
}
