package jsonl

import (
	"encoding/json"
	"slices"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
)

func isNotText(b []byte) bool { return !utf8.Valid(b) }

// textsOrBytes returns some strings for a field, or for its twin in base64. All are in the same one, which keeps their order.
func textsOrBytes(all [][]byte) (texts []string, inBase64 [][]byte) {
	if slices.ContainsFunc(all, isNotText) {
		return nil, all
	}
	for _, b := range all {
		texts = append(texts, string(b))
	}
	return texts, nil
}

// fillElements sets c to a stored list.
func (c *content) fillElements(data []byte) error {
	list, err := kinds.OpenList(data)
	if err != nil {
		return err
	}
	elements := make([][]byte, 0, list.Len())
	for _, element := range list.Between(0, list.Len()) {
		elements = append(elements, element)
	}
	c.Elements, c.ElementsBase64 = textsOrBytes(elements)
	return nil
}

// readStrings reads an array of strings, or of other JSON that stands for its text.
func (p *parser) readStrings(field string, first json.Token) (all [][]byte) {
	p.array(field, first, func(element json.Token) {
		if len(all) == clientop.MaxGuardedEntries {
			p.failf("%s has more than %d strings; use several keys", field, clientop.MaxGuardedEntries)
		}
		all = append(all, p.content("a string in "+field, element))
	})
	return all
}

// readElements reads the field elements or elements_base64.
func (p *parser) readElements(field string, first json.Token) {
	elements := p.readStrings(field, first)
	if len(elements) == 0 {
		p.failf("the list is empty, and such a key does not exist; remove the line")
	}
	p.own.Type, p.own.Data = kinds.List.Type(), kinds.EncodeList(elements)
}
