package jsonl

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
)

// summary returns the line and the key of each object of a file, and the error that ends it.
func summary(file string) string {
	text, err := OpenText(iotest.OneByteReader(strings.NewReader(file)))
	if err != nil {
		return err.Error()
	}
	var all []string
	s := newLines(text)
	for s.limit = 1000; ; {
		object, err := s.next()
		if errors.As(err, new(rowError)) {
			all = append(all, fmt.Sprint(s.line, ":bad"))
			continue
		}
		if err != nil {
			if !errors.Is(err, io.EOF) {
				all = append(all, fmt.Sprint(s.line, ":", err))
			}
			return strings.Join(all, " ")
		}
		r, _, _ := new(placement).parse(object, now, nil)
		all = append(all, fmt.Sprint(s.line, ":", r.Key))
	}
}

func inUTF16(text string, order binary.AppendByteOrder) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func gzipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write([]byte(text)) // a buffer takes everything
	_ = w.Close()
	return b.String()
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	const (
		a, b   = `{"key":"a","value":"}\"\\"}`, `{"key":"😀","value":"["}`
		lines  = a + "\n" + b + "\n"
		backup = "\x89dynamo backup\r\n\x1a\n\x01"
	)
	for name, tt := range map[string][2]string{
		"empty":              {"", ""},
		"lines":              {lines, "1:a 2:😀"},
		"no last line break": {a + "\n" + b, "1:a 2:😀"},
		"CRLF, empty lines":  {"\r\n" + a + "\r\n \t\r\n" + b + "\r\n\x1a", "2:a 4:😀"},
		"byte order marks":   {"\ufeff" + a + "\n\ufeff" + b, "1:a 2:😀"},
		"array":              {"[" + a + "," + b + "]", "1:a 1:😀"},
		"arrays of lines":    {"[\n" + a + ",\n" + b + "\n]\n[]", "2:a 3:😀"},
		"pretty":             {"{\n  \"key\": \"a\",\n  \"siblings\": [\n    {\n      \"value\": 1\n    }\n  ]\n}\n" + b, "1:a 9:😀"},
		"UTF-16":             {inUTF16("\ufeff"+lines, binary.LittleEndian), "1:a 2:😀"},
		"UTF-16 big-endian":  {inUTF16("\ufeff"+lines, binary.BigEndian), "1:a 2:😀"},
		"gzip":               {gzipped(a+"\n") + gzipped(b), "1:a 2:😀"},
		"many escapes":       {`{"key":"a","value":"` + strings.Repeat(`\u0000`, 900) + `"}`, "1:a"},
		"invalid JSON":       {"{'key':'a'}\n" + b, "1:bad 2:😀"},
		"a missing quote":    {`{"key":"a,"value":1}` + "\r\n" + `{"key":"a}` + "\n" + b, "1:bad 2:bad 3:😀"},
		"invalid elements":   {"[\n{'a':[{},{}]},\n" + b + "\n]\n{,}", "2:bad 3:😀 5:bad"},
	} {
		if got := summary(tt[0]); got != tt[1] {
			t.Errorf("%s: %q; want %q", name, got, tt[1])
		}
	}
	for _, tt := range [][2]string{
		{backup, "it is a backup; use dynamo restore"},
		{gzipped(backup), "it is a backup"},
		{"REDIS0011\xfa", "it is a Redis RDB file"},
		{"\x28\xb5\x2f\xfd", "it is compressed"},
		{"\xff\xfe\x00\x00{\x00\x00\x00", "it is in UTF-32"},
		{"key,value\r\na,b", `1:"key,value" is not a JSON object`},
		{strings.TrimSuffix(gzipped(lines), "\x00"), "1:a 2:😀 3:the file is truncated"},
		{inUTF16(lines, binary.LittleEndian), "the text has NUL bytes"},
		{inUTF16("\ufeff"+a+"\n", binary.LittleEndian) + "\x00\xd8x\x00", "1:a 2:the file cannot be read: its UTF-16 has half"},
		{"[" + a + ",\n", "1:a 2:the array lacks its ]"},
		{"[[" + a + "]]", `1:"[{`},
		{a + "\n" + b[:10], "1:a 2:the object is not closed, so"},
		{a[:len(a)-1] + "\n" + b, "1:it is not valid JSON: invalid character '{'"},
		{"{\"key\":\"a\nb\"}", `1:it is not valid JSON: invalid character '\n' in string`},
		{"{siblings:[\n" + a + "\n]}", "1:it is not valid JSON"},
		{"[{,}," + a + "]\n", "1:it is not valid JSON"},
		{`{"key":"` + strings.Repeat("k", 2000), "1:the object has more than 1000 bytes"},
	} {
		if got := summary(tt[0]); !strings.HasPrefix(got, tt[1]) {
			t.Errorf("%.50q: %q; want %q", tt[0], got, tt[1])
		}
	}
}
