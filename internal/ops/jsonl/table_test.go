package jsonl

import (
	"bufio"
	"encoding/csv"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// textOf generates texts that consist of some pieces.
func textOf(pieces ...string) *rapid.Generator[string] {
	return rapid.Map(rapid.SliceOf(rapid.SampledFrom(pieces)), func(chosen []string) string { return strings.Join(chosen, "") })
}

// Apart from CR LF in cells, the rows, their lines and their errors are those of the standard library.
func TestRowsAgreeWithEncodingCSV(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		file, padded := textOf("a", ",", `"`, `"b"`, "\n", "\r\n", "\r", " ", "\u00a0").Draw(t, "file"), rapid.Bool().Draw(t, "padded")
		ours := newRows(bufio.NewReader(strings.NewReader(file)), dialect{separator: ',', lineEnd: "\n", padded: padded}, 1)
		standard := csv.NewReader(strings.NewReader(file))
		standard.FieldsPerRecord, standard.TrimLeadingSpace = -1, padded
		for {
			got, err := ours.next()
			want, wantErr := standard.Read()
			if (err == nil) != (wantErr == nil) {
				t.Fatalf("the error is %v; want %v", err, wantErr)
			}
			if err != nil {
				return
			}
			same := slices.EqualFunc(got, want, func(c cell, text string) bool { return strings.ReplaceAll(c.text, "\r\n", "\n") == text })
			if line, _ := standard.FieldPos(0); !same || ours.line != uint64(line) {
				t.Fatalf("line %d has %q; want line %d with %q", ours.line, textsOf(got), line, want)
			}
		}
	})
}

func TestAnyCellSurvives(t *testing.T) {
	writers := map[Format]func(string) string{
		CSV:      func(text string) string { return `"` + strings.ReplaceAll(text, `"`, `""`) + `"` },
		Postgres: strings.NewReplacer(`\`, `\\`, "\t", `\t`, "\n", `\n`, "\r", `\r`, "\b", `\b`).Replace,
		MySQL:    strings.NewReplacer(`\`, `\\`, "\t", `\t`, "\n", `\n`, "\x00", `\0`).Replace,
	}
	rapid.Check(t, func(t *rapid.T) {
		text := textOf("é", "1", `"`, `\`, `\N`, `\.`, "\t", "\n", "\r", "\r\n", "\x00", "\b", " ").Draw(t, "cell")
		end := rapid.SampledFrom([]string{"\n", "\r\n"}).Draw(t, "line end")
		for format, write := range writers {
			file := strings.Join([]string{"id\ta", "1\t" + write(text), "2\tz"}, end)
			want := `{"key":"1","value":` + jsonOf(text) + `}{"key":"2","value":"z"}`
			if got := convert(file, Mapping{Format: format, Key: "{id}", Value: "{a}"}); got != want {
				t.Fatalf("%s: %q\n got %s\nwant %s", format, file, got, want)
			}
		}
	})
}

func TestDumps(t *testing.T) {
	const null = `{"fields":{"id":"1"},"key":"1"}`
	for _, tt := range []struct {
		format     Format
		rows, want string // want is the beginning of the result
	}{
		{Postgres, "1\t\\N\n\\.\n2\t", null + `{"fields":{"id":"2","a":""}`},
		{Postgres, " \n\t\n1\t\\N", null},
		{Postgres, "1\tNULL", `{"fields":{"id":"1","a":"NULL"}`},
		{Postgres, "\\N\t\\N", `line 2: the field "id" is empty`},
		{Postgres, "1\tC:\\dir", `line 2: a backslash precedes "d"`},
		{Postgres, "1\t\\Nx", `line 2: a backslash precedes "N"`},
		{Postgres, "1\tx\ty", `line 2: column 3 has "y", but no name in the header; write a tab`},
		{MySQL, "1\tNULL\n1\tNULL", "warning: line 2: " + doubtNull + "\n" + null + null},
		{MySQL, "NULL\tx", "warning: line 2: " + doubtNull + "\nline 2: the field \"id\" is empty"},
		{MySQL, "1\tx\\\ny\n2\t\xff", `{"fields":{"id":"1","a":"x\ny"},"key":"1"}line 4: column 2 is not UTF-8`},
		{"", "1\t\\N", "line 2: " + mayBeEscape},
		{"", "1\tNULL", "line 2: " + mayBeEscape},
		{"", "1\tx\\ny", "line 2: " + mayBeEscape},
		{"", "1\t\"Giant\n2\t12\"", "line 2: " + mayBeQuoted},
		{"", "1\t\"Heroes\"", "line 2: " + mayBeQuoted},
		{"", "1\t12\"", "line 2: " + mayBeQuoted},
		{"", "1\t\"\"", "line 2: " + mayBeQuoted},
		{"", "1\t\"C:\\dir\n\"\"x\"\"\"", `{"fields"`},
		{"", "1\tx\r\n", "warning: line 2: " + doubtCR},
		{CSV, "1\t\\N", `{"fields"`},
	} {
		if got := convert("id\ta\n"+tt.rows, Mapping{Format: tt.format, Key: "{id}", Map: true}); !strings.HasPrefix(got, tt.want) {
			t.Errorf("%s: %q\n got %s\nwant %s", tt.format, tt.rows, got, tt.want)
		}
	}
}

func TestLongCellsSurvive(t *testing.T) {
	for _, size := range []int{bufferBytes, bufferBytes + 1, 2*bufferBytes + 7} {
		text := strings.Repeat("0123456", size)[:size]
		for _, file := range []string{"id,a\n1," + text + "\n2,z", `{"id":1,"a":"` + text + `"}{"id":2,"a":"z"}`} {
			if convert(file, Mapping{Key: "{id}", Value: "{a}"}) != `{"key":"1","value":"`+text+`"}{"key":"2","value":"z"}` {
				t.Errorf("%.10q: a value of %d bytes is changed", file, size)
			}
		}
	}
}

func TestHugeLinesAreNotReadWhole(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	for _, tt := range []struct {
		begin, piece string
		megabytes    int
		want         string
	}{
		{"id,a\n1", ",", 1, "more than 100000 columns"},
		{"id,a\n1,\"", "x", 35, "the row has more than"},
		{"id,a\n1,", "\x01", 7, "the row has more than"},
		{`{"id":"`, `\u00e9`, 35, "the object has more than"},
		{`{"key":"`, "x", 55, "the object has more than"},
		{`{"key":"`, `\n`, 110, "the object has more than"},
	} {
		file := strings.NewReader(tt.begin + strings.Repeat(tt.piece, tt.megabytes*1e6/len(tt.piece)))
		var m Mapping
		if strings.Contains(tt.begin, "id") {
			m.Key = "{id}"
		}
		objects, err := open(file, &m, func(string) {})
		if err == nil {
			_, err = objects.next()
		}
		if err == nil || !strings.Contains(err.Error(), tt.want) || file.Len() == 0 {
			t.Errorf("%q with many %q: %v, and %d bytes are left", tt.begin, tt.piece, err, file.Len())
		}
	}
}
