package jsonl

import (
	"strings"
	"testing"
)

// Each table is refused before its first key, and the flag that the error names makes it readable.
func TestAmbiguousTables(t *testing.T) {
	const ann = `{"fields":{"Id":"1","Name":"Ann"},"key":"1"}`
	for _, tt := range []struct {
		file, begin, flag string // begin and flag are in the error
		decided           Mapping
		want              string
	}{
		{"Id\r\n\r\nId;Name\r\n1;Ann\r\n", "line 3", "--header-line", Mapping{HeaderLine: 3}, ann},
		{"Id;\nId;Name\n1;Ann", "line 2", "--header-line", Mapping{HeaderLine: 2}, ann},
		{"Id,all\nYear,2026\n\nId,Name\n1,Ann", "line 4", "--header-line", Mapping{HeaderLine: 4}, ann},
		{"Sorted by,Id\nId,Name\n1,Ann", "line 2", "--header-line", Mapping{HeaderLine: 2}, ann},
		{"code,name\nDE,\nID,Indonesia\nIT,Italy", "line 3", "--header-line 3", Mapping{Key: "{code}", Value: "x"}, `{"key":"DE","value":"x"}{"key":"ID","value":"x"}{"key":"IT","value":"x"}`},
		{"Year,2026\n\nId,Name\n\n1,Ann", "line 3", "--header-line 3", Mapping{HeaderLine: 3}, ann},
		{"id\n1\nid\n", "line 3", "--header-line", Mapping{HeaderLine: 1, Value: "x"}, `{"key":"1","value":"x"}{"key":"id","value":"x"}`},
		{"id,a\n1,x\nb,id\ny,2", "line 3", "one by one", Mapping{HeaderLine: 3}, `{"fields":{"b":"y","id":"2"},"key":"2"}`},
		{"Id,ID\n1,A7", "line 1", "--key", Mapping{Key: "{ID}", Value: "{Id}"}, `{"key":"A7","value":"1"}`},
		{`{"Id":1,"ID":"A7"}`, "line 1", "--key", Mapping{Key: "{ID}", Value: "{Id}"}, `{"key":"A7","value":"1"}`},
		{"Id, as printed;Id\nDoe, J;j", "line 1", "--separator", Mapping{Separator: ';', Value: "x"}, `{"key":"j","value":"x"}`},
		{",Id\nAnn,1", "line 2", "--first-column", Mapping{FirstColumn: "Name"}, `{"fields":{"Name":"Ann","Id":"1"},"key":"1"}`},
		{",Id,Name\nfirst,1,Ann", "line 2", "--first-column -", Mapping{FirstColumn: OmitColumn}, ann},
	} {
		got := convert(tt.file, Mapping{Key: "{id}", Map: true})
		if !strings.HasPrefix(got, tt.begin+": ") || !strings.Contains(got, tt.flag) || strings.Contains(got, `{"`) {
			t.Errorf("%q: %s; want only an error with %s and %s", tt.file, got, tt.begin, tt.flag)
		}
		if tt.decided.Key == "" {
			tt.decided.Key = "{id}"
		}
		tt.decided.Map = tt.decided.Value == ""
		if got := convert(tt.file, tt.decided); got != tt.want {
			t.Errorf("%q with %+v\n got %s\nwant %s", tt.file, tt.decided, got, tt.want)
		}
	}
}

func TestTablesThatOnlySeemAmbiguous(t *testing.T) {
	const want = `{"key":"1","value":"x"}{"key":"2","value":"y"}`
	for file, want := range map[string]string{
		"id,a\n1,x\na,id\ny,2":               want,
		"id,a\n1,x\n\ufeff\"A\",\"ID\"\ny,2": want,
		"Year,2026\n\nid,a\n1,x\n2,y":        want,
		"Users\nid,a\n1,x\n2,y":              want,
		"Id,id,a\n7,1,x\n8,2,y":              want,
		",id,a\nAnn,1,x\nBob,2,y":            want, // no template needs the first column
		"id,a,b\nID,a,c":                     `{"key":"ID","value":"a"}`,
		"id,a,b\n7,a,id":                     `{"key":"7","value":"a"}`,
	} {
		if got := convert(file, Mapping{Key: "{id}", Value: "{a}"}); got != want {
			t.Errorf("%q\n got %s\nwant %s", file, got, want)
		}
	}
}

// The rows before the second header are right, and none after it is read.
func TestOtherHeaderFarBelow(t *testing.T) {
	long := strings.Repeat("x", headBytes)
	got := convert("id,a\n1,"+long+"\nb,id\ny,2\n", Mapping{Key: "{id}", Value: "v"})
	if !strings.HasPrefix(got, `{"key":"1","value":"v"}line 3: both this line and line 1`) || strings.Contains(got, `"y"`) {
		t.Error(got)
	}
}
