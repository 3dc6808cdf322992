package released

import "testing"

// TestChanged checks that a failure names what has changed in a key.
func TestChanged(t *testing.T) {
	value := func(typ string, values ...string) Content {
		c := Content{Type: typ}
		for _, v := range values {
			c.Values = append(c.Values, []byte(v))
		}
		return c
	}
	fields := func(pairs ...string) Content {
		c := Content{Type: Map}
		for i := 0; i < len(pairs); i += 2 {
			c.Fields = append(c.Fields, Field{[]byte(pairs[i]), []byte(pairs[i+1])})
		}
		return c
	}
	expiring := value(Counter, "1")
	expiring.Expires = "2126-01-01T00:00:00Z"
	var written, later Content
	written.AddSibling([]byte("x"), "2026-01-01T00:00:00Z")
	later.AddSibling([]byte("x"), "2027-01-01T00:00:00Z")
	for _, c := range []struct {
		then, now Content
		want      string
	}{
		{fields("a", "1"), fields("a", "1"), ""},
		{fields("a", "1"), fields(), `field "a" was "1" and is missing`},
		{fields("a", "1"), fields("a", "2", "b", ""), `field "a" was "1" and is "2"; field "b" was missing and is there`},
		{value(Set, "a", "b", "c", "d", "e"), value(Set), `member "a" is missing; member "b" is missing; member "c" is missing; and 2 more`},
		{value(Counter, "7"), value(Counter, "8"), "the number was 7 and is 8"},
		{value(Value, "x"), value(Value, "x", "y"), `the value "y" was missing and is there`},
		{value(Value, "x"), later, ""}, // the first release is recorded without times
		{written, later, `the value "x" was written at 2026-01-01T00:00:00Z and is written at 2027-01-01T00:00:00Z`},
		{expiring, value(Counter, "1"), "its end was 2126-01-01T00:00:00Z and is never"},
	} {
		if got := c.then.Changed(&c.now); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
