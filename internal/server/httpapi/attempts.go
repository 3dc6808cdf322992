package httpapi

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/retry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// The headers by which a retry cancels its earlier attempts (package retry).
const (
	HeaderAttempt  = "Dynamo-Attempt"
	HeaderBeginBy  = "Dynamo-Begin-By"
	HeaderReceipts = "Dynamo-Receipts"
	HeaderReceipt  = "Dynamo-Receipt"
	HeaderClock    = "Dynamo-Clock"
)

// maxReceipts limits the receipts of a write.
const maxReceipts = 32

// attempt has what the headers say about an attempt at a write, or at all writes of a batch.
type attempt struct {
	// given is set if the request has HeaderAttempt. Its writes then get receipts.
	given  bool
	number uint8
	// limited is the context of the HTTP request with the time of HeaderBeginBy, or nil if there is none.
	limited context.Context //nolint:containedctx // it lives as long as that request
}

// showClock tells a client that names deadlines the clock to which they refer.
func showClock(w http.ResponseWriter, r *http.Request) {
	if len(r.Header[HeaderAttempt]) > 0 || len(r.Header[HeaderBeginBy]) > 0 {
		w.Header().Set(HeaderClock, rules.ClockText())
	}
}

// parseAttempt parses the headers that single writes and batches share.
func parseAttempt(r *http.Request) (a attempt, err error) {
	beginBy, err := oneHeader(r.Header, HeaderBeginBy)
	if err == nil && len(r.Header[HeaderBeginBy]) > 0 {
		a.limited, err = rules.WithBeginBy(r.Context(), HeaderBeginBy, beginBy)
	}
	if err != nil {
		return a, err
	}
	text, err := oneHeader(r.Header, HeaderAttempt)
	if err != nil || len(r.Header[HeaderAttempt]) == 0 {
		return a, err
	}
	number, err := strconv.ParseUint(text, 10, 8)
	switch {
	case err != nil:
		return a, rules.Invalidf("%s is %.20q; it must be between 0 and %d", HeaderAttempt, text, version.MaxAttempts)
	case number != 0 && beginBy == "":
		// An attempt that begins after its retry could replace a later write, and would then be cancelled itself.
		return a, rules.Invalidf("a numbered attempt needs the %s header", HeaderBeginBy)
	}
	a.given, a.number = true, uint8(number)
	return a, nil
}

// parseAttemptHeaders adds the attempt and the receipts of a single write.
func (c *keyRequest) parseAttemptHeaders(r *http.Request) error {
	a, err := parseAttempt(r)
	if err != nil {
		return err
	}
	var tokens []string
	for _, list := range r.Header[HeaderReceipts] {
		tokens = append(tokens, strings.Split(list, ",")...)
	}
	return c.setAttempt(a, tokens)
}

// setAttempt makes a write an attempt with some receipts.
func (c *keyRequest) setAttempt(a attempt, tokens []string) error {
	switch {
	case len(tokens) > maxReceipts:
		return rules.Invalidf("the write has %d receipts; at most %d are allowed", len(tokens), maxReceipts)
	case a.number != 0 && c.Options.WriteID.IsZero():
		return rules.Invalidf("a numbered attempt needs a random idempotency key")
	}
	c.attempt, c.Options.Attempt = a, a.number
	switch {
	case a.number == 1:
		c.Options.Repeat = clientop.NoRepeat
	case a.number > 1:
		c.Options.Repeat = clientop.RepeatUnanswered
	}
	now := time.Now().UnixNano()
	for _, token := range tokens {
		receipt, err := retry.ParseToken(strings.TrimSpace(token), now)
		if err != nil {
			return rules.Invalidf("a receipt is malformed: %v", err)
		}
		c.receipt = c.receipt.Join(receipt.RememberedAt(now))
	}
	switch {
	case c.Overwrites():
		c.Earlier = c.receipt.ForOverwrite()
	case c.Op == clientop.OpDelete:
		c.Earlier = c.receipt.ForDelete()
	}
	return nil
}
