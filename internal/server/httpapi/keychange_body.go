package httpapi

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// The parts of a key that a change can replace.
const (
	partEntry  = "entry"
	partValue  = "value"
	partExpiry = "expiry"
)

// ttlNever is the TTL that removes the expiry.
const ttlNever = "never"

const entryExample = `{"name_base64":"bmFtZQ==","value_base64":"QWRh"}`

// contentChangeJSON changes one member or field of a key, its value, or its expiry.
type contentChangeJSON struct {
	keyEntryJSON
	Remove bool             `json:"remove,omitempty"` // removes the entry
	Part   string           `json:"part,omitempty"`   // entry (the default), value or expiry
	TTL    string           `json:"ttl,omitempty"`    // a duration or never; without it the key keeps its expiry
	If     *seenContentJSON `json:"if,omitempty"`     // the condition; a guarded key may have If-Match in its place
}

// seenContentJSON is what a client has read of the part that it changes.
type seenContentJSON struct {
	Type    string `json:"type"`                   // as a read has returned it
	Value   []byte `json:"value_base64,omitempty"` // of the entry, or the only value of the key; absent if it is empty
	Missing bool   `json:"missing,omitempty"`      // the key has no such entry
	Expires string `json:"expires,omitempty"`      // as a read has returned it; it counts only for a change with a ttl
}

// contentChange is a checked change.
type contentChange struct {
	contentChangeJSON
	ifMatch  condition         // counts if If is nil
	lifetime contract.Lifetime // of TTL; zero for ttlNever
}

// parseContentChange parses and checks the body of a change, whose headers have a condition or none.
func (s *Server) parseContentChange(body []byte, ifMatch condition, isGuarded bool) (*contentChange, error) {
	c := &contentChange{ifMatch: ifMatch}
	if err := parseBody(body, &c.contentChangeJSON, entryExample); err != nil {
		return nil, err
	}
	c.Part = cmp.Or(c.Part, partEntry)
	byVersion := isGuarded && ifMatch.header == headerIfMatch && c.If == nil
	byContent := ifMatch.header == "" && c.If != nil
	switch {
	case !byVersion && !byContent:
		return nil, rules.Invalidf(`a change needs one condition: "if" in its body, or the db of a guarded key and its version in %s`, headerIfMatch)
	case len(c.Value) > s.Limits.MaxValueBytes:
		return nil, s.Limits.TooLarge()
	}
	if err := c.checkPart(); err != nil {
		return nil, err
	}
	if c.TTL == "" || strings.EqualFold(c.TTL, ttlNever) {
		return c, nil
	}
	var err error
	c.lifetime.TTL, err = parseTTL(c.TTL)
	return c, err
}

// checkPart refuses fields that do not belong to the part, which a client could take for applied.
func (c *contentChange) checkPart() error {
	namesEntry := len(c.Name) > 0 || c.Remove
	switch {
	case c.Part != partEntry && c.Part != partValue && c.Part != partExpiry:
		return rules.Invalidf("part is %.20q; it must be entry, value or expiry", c.Part)
	case c.Part == partEntry && c.TTL != "":
		return rules.Invalidf("ttl is only allowed with the part value or expiry")
	case c.Part != partEntry && namesEntry:
		return rules.Invalidf("name_base64 and remove are only allowed with the part entry")
	case c.Part == partExpiry && (c.TTL == "" || len(c.Value) > 0):
		return rules.Invalidf("the part expiry needs a ttl, such as 30m or never, and takes no value_base64")
	}
	return nil
}

// test returns CodeOK if the change may be applied to what a read has found. guarded is the result of a guarded read.
func (c *contentChange) test(found *keyContentJSON, guarded *clientop.GuardedValue) contract.Code {
	exists := found.Type != kinds.None.String()
	var holds bool
	switch {
	case c.If == nil:
		holds = exists && c.ifMatch.matches(guarded.Version)
	case !exists:
		return contract.CodeNotFound
	default:
		expiryAgrees := c.TTL == "" || found.Expires == c.If.Expires
		holds = found.Type == c.If.Type && expiryAgrees && c.hasSeenPart(found)
	}
	if !holds {
		return contract.CodeConditionFailed
	}
	return contract.CodeOK
}

// hasSeenPart reports whether the entry or the value that the change replaces is the one in its condition.
func (c *contentChange) hasSeenPart(found *keyContentJSON) bool {
	switch c.Part {
	case partEntry:
		i := slices.IndexFunc(found.Entries, func(e keyEntryJSON) bool { return bytes.Equal(e.Name, c.Name) })
		if i < 0 {
			return c.If.Missing
		}
		return !c.If.Missing && bytes.Equal(found.Entries[i].Value, c.If.Value)
	case partValue:
		return len(found.Values) == 1 && bytes.Equal(found.Values[0].data(), c.If.Value)
	}
	return true
}
