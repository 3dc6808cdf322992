package jsonl

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
)

// convert returns the lines for the records of a file, and the errors and warnings with their line numbers.
func convert(file string, m Mapping) string {
	var all []byte
	objects, err := open(strings.NewReader(file), &m, func(text string) { all = fmt.Appendf(all, "warning: %s\n", text) })
	if err != nil {
		return err.Error()
	}
	for {
		object, err := objects.next()
		if errors.Is(err, io.EOF) {
			return string(all)
		}
		stops := err != nil && !errors.As(err, new(rowError))
		if err == nil {
			object, err = m.line(object)
		}
		all = append(all, object...)
		if line, _ := objects.position(); err != nil {
			all = fmt.Appendf(all, "line %d: %v", line, err)
		}
		if stops {
			return string(all)
		}
	}
}

func TestSavedTablesGiveTheSameKeys(t *testing.T) {
	const want = `{"fields":{"id":"007","name":"Zoë"},"key":"user/007"}{"fields":{"id":"8"},"key":"user/8"}`
	for _, file := range []string{
		"id,name\n007,Zoë\n8,",
		"\ufeff\"id\";\"name\"\r\n\"007\";\"Zoë\"\r\n8;\r\n;\r\n\x1a",
		"id,name\r007,Zoë\r8,\r",
		"sep=|\nid|name\n007|Zoë\n8|\n",
		"Users,,\n\nid,name,\n007,Zoë,\n,,\nid,name,\n8,,\n",
		",id,name\n0,007,Zoë\n1,8,\n",
		"id, name\n007, \"Zoë\"\n8, \n",
		inUTF16("\ufeffid\tname\r\n007\tZoë\r\n8\t\r\n", binary.LittleEndian),
		`[{"id":"007","name":"Zoë"},{"id":8,"name":null}]`,
	} {
		if got := convert(file, Mapping{Key: "user/{id}", Map: true}); got != want {
			t.Errorf("%q\n got %s\nwant %s", file, got, want)
		}
	}
}

func TestRecords(t *testing.T) {
	for file, want := range map[string]string{
		`{"ID": 7.0, "a":[1.50]}`:       `{"key":"{7}","value":"{\"ID\": 7.0, \"a\":[1.50]}"}`,
		"id,a\n7 ,\n":                   `{"key":"{7}","value":"{\"id\":\"7 \",\"a\":null}"}`,
		`{"id":7.5}`:                    `line 1: the field "id" must be a string or an integer`,
		`{"di":7}`:                      `line 1: the field "id" is missing`,
		"a,b\n1,2":                      `is a header with the columns ["id"]; line 1 is "a,b"`,
		"id,a\n1,2\nTotal,2":            `line 3: the row begins with "Total"`,
		"id;a\nx;1,5\ny;2\nSum;3,5":     `line 4: the row begins with "Sum"`,
		"id,a\nBP,1\nEni,2\nTotal,4":    `{"key":"{Total}"`,
		"id,a\n1.0,2":                   `line 2: the column "id" has "1.0"`,
		"id,a,a\n":                      `line 1: two columns are named "a"`,
		"Title\n\nid,a\n1,\"x\ny\"\n,z": `line 6: the field "id" is empty`,
		"id,a\n1\n2,x":                  `line 2: the row has only 1 of the header's 2 columns{"key":"{2}"`,
		"id,a\n1,9,99":                  `line 2: column 3 has "99"`,
		"id,a\n1,\"x\n2,y\n":            "line 2: a quote is misplaced or not closed",
		"id,a\n1,caf\xe9":               "line 2: it is not UTF-8",
		"id,a\n1.23457E+15,x":           "a spreadsheet has lost its content",
	} {
		if got := convert(file, Mapping{Key: "{{{id}}}"}); !strings.Contains(got, want) {
			t.Errorf("%q\n got %s\nwant %s", file, got, want)
		}
	}
}

func TestRoundedIDs(t *testing.T) {
	for _, id := range []string{"1.2345678901234568e+18", "1.0e+20", "1e+05", "-1.5E+15", "1.2345678901234568e18", "1,2e+15"} {
		if got := convert("id;a\n"+id+";x", Mapping{Key: "{id}"}); !strings.Contains(got, "may have lost digits") {
			t.Errorf("%s: %s", id, got)
		}
	}
	for _, id := range []string{"1e10", "12345e67", "9007199254740993"} {
		if got := convert("id;a\n"+id+";x", Mapping{Key: "{id}"}); !strings.HasPrefix(got, `{"key":"`+id+`"`) {
			t.Errorf("%s: %s", id, got)
		}
	}
}

func TestTimes(t *testing.T) {
	for _, field := range []string{
		`"ttl":90000`, `"ttl":90000.0`, `"ttl":"25:00:00"`, `"ttl":"1 day 01:00:00"`, `"ttl":"1 days 01:00:00.000000"`,
		`"expires":"2030-01-02 01:00:00+00"`, `"expires":"2030-01-02 06:30:00.000000+05:30"`, `"expires":"2030-01-02 01:00:00 UTC"`,
		`"expires":"2030-01-02T00:00:00.000"`, `"expires":"2030-01-02"`, `"expires":1893546000.0`, `"expires":1893546000000`,
	} {
		r, _, err := new(placement).parse([]byte(`{"key":1,"value":1,`+field+`}`), now, FixedZone("-01"))
		if err != nil || r.Values[0].Expires != now.Add(25*time.Hour).UnixNano() {
			t.Errorf("%s: %v, %v", field, r.Values, err)
		}
	}
}

func FuzzRecords(f *testing.F) {
	f.Add("Title\nid;a\r\n1;\"x\"\n", "u/{id}")
	f.Add(`{"id":1,"a":{"b":[]}}`, "{{{a}")
	f.Add("id\ta\n\\N\tx\\t\\\\\n\\.\n", "{id}")
	f.Add(`{"Item":{"id":{"N":"1"},"a":{"L":[{"SS":["x"]}]}}}`, "{id}")
	f.Fuzz(func(_ *testing.T, file, key string) {
		for _, format := range []Format{"", Postgres, MySQL, DynamoDB} {
			convert(file, Mapping{Key: Template(key), Format: format})
		}
	})
}
