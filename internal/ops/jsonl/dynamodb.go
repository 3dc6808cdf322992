package jsonl

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
)

var jsonNumber = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$`)

// items turns the items of DynamoDB into plain objects: {"Item":{"id":{"N":"7"}}} becomes {"id":7}. "Item" is optional.
type items struct {
	*objects
	// unseen has the attributes for the expiry that no item has had. Each item may lack them, so a wrong name is no error.
	unseen []string
	warn   func(string)
}

func (s *items) next() ([]byte, error) {
	object, err := s.objects.next()
	if errors.Is(err, io.EOF) && len(s.unseen) > 0 {
		s.warn(fmt.Sprintf("no item has the attribute %s, so no key expires; check its name", quote(s.unseen[0])))
	}
	if err != nil {
		return nil, err
	}
	it := &item{tokens: newTokens(object)}
	names := it.convert()
	if it.err != nil {
		return nil, rowError{it.err}
	}
	s.unseen = slices.DeleteFunc(s.unseen, func(name string) bool { return indexOf(names, name) >= 0 })
	return it.plain, nil
}

// item converts one item. The JSON decoder has limited its depth.
type item struct {
	*tokens
	plain []byte // the JSON so far
}

// convert converts the whole item, and returns the names of its attributes.
func (it *item) convert() (names []string) {
	add := func(name string, first json.Token) {
		names = append(names, name)
		it.addAttribute(name, first)
	}
	it.add("{")
	it.object("an item", it.next(), func(name string, first json.Token) {
		switch {
		case name == "Item" && len(names) == 0:
			it.object(name, first, add)
		case name == "Items" && first == json.Delim('['):
			it.failf("it is the answer to a scan or query; take its items out with jq -c '.Items[] | {Item: .}'")
		default:
			add(name, first)
		}
	})
	it.plain = append(it.plain, '}')
	return names
}

// add appends a name, a value or an opening bracket, after a comma if it needs one.
func (it *item) add(text string) {
	if n := len(it.plain); n > 0 && !slices.Contains([]byte("{[:"), it.plain[n-1]) {
		it.plain = append(it.plain, ',')
	}
	it.plain = append(it.plain, text...)
}

func (it *item) addAttribute(name string, first json.Token) {
	it.add(jsonOf(name) + ":")
	it.addTyped("the attribute "+quote(name), first)
}

// addTyped appends the content of an object such as {"S":"text"}. what names it in errors.
func (it *item) addTyped(what string, first json.Token) {
	types := 0
	if first == json.Delim('{') {
		it.object(what, first, func(typ string, first json.Token) {
			types++
			it.addValue(what, typ, first)
		})
	}
	if types != 1 {
		it.failf(`%s must have one type, as in {"S":"text"}; plain JSON needs no --format`, what)
	}
}

// addValue appends a value of a type. Numbers keep all their digits, binary values stay in base64, and sets become arrays.
func (it *item) addValue(what, typ string, first json.Token) {
	text, isText := first.(string)
	truth, isBool := first.(bool)
	switch {
	case typ == "M":
		it.add("{")
		it.object(what, first, it.addAttribute)
		it.plain = append(it.plain, '}')
	case typ == "L":
		it.addArray(what, first, func(element json.Token) { it.addTyped(what, element) })
	case typ == "SS" || typ == "NS" || typ == "BS":
		it.addArray(what, first, func(member json.Token) { it.addValue(what, typ[:1], member) })
	case (typ == "S" || typ == "B") && isText:
		it.add(jsonOf(text))
	case typ == "N" && jsonNumber.MatchString(text):
		it.add(text)
	case typ == "BOOL" && isBool:
		it.add(strconv.FormatBool(truth))
	case typ == "NULL" && truth:
		it.add("null")
	default:
		it.failf("%s has the type %s with %s, which a full DynamoDB export cannot have", what, quote(typ), quote(fmt.Sprint(first)))
	}
}

func (it *item) addArray(what string, first json.Token, addElement func(json.Token)) {
	it.add("[")
	it.array(what, first, addElement)
	it.plain = append(it.plain, ']')
}
