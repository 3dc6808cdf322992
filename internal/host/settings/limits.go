package settings

import (
	"cmp"
	"fmt"
	"math/bits"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"
)

// Limits says which values a setting can have.
type Limits struct {
	// Words are the allowed values, if there are only a few. Their letter case does not
	// matter in flags, variables and files.
	Words []string
	// Names has the texts that stand for values of a number in flags, variables and files.
	Names map[string]int

	text  string // such as "between 1 and 16"
	allow func(value any) bool
}

func between[T cmp.Ordered](lowest, highest T) *Limits {
	return &Limits{
		text:  "between " + format(lowest) + " and " + format(highest),
		allow: func(v any) bool { return v.(T) >= lowest && v.(T) <= highest },
	}
}

func atLeast[T cmp.Ordered](lowest T) *Limits {
	return &Limits{text: "at least " + format(lowest), allow: func(v any) bool { return v.(T) >= lowest }}
}

// orZero also allows 0, which has another meaning.
func orZero(meaning string, l *Limits) *Limits {
	return &Limits{
		text:  l.text + ", or 0 (" + meaning + ")",
		allow: func(v any) bool { return reflect.ValueOf(v).IsZero() || l.allow(v) },
	}
}

func powerOfTwo(highest int) *Limits {
	return &Limits{
		text:  "a power of two up to " + format(highest),
		allow: func(v any) bool { return v.(int) <= highest && bits.OnesCount(uint(v.(int))) == 1 },
	}
}

func oneOf(words ...string) *Limits {
	last := len(words) - 1
	return &Limits{
		Words: words,
		text:  strings.Join(words[:last], ", ") + " or " + words[last],
		allow: func(v any) bool { return slices.Contains(words, v.(string)) },
	}
}

// orAlias returns limits that also allow another name of one of the words. Messages and completions do not list it.
func (l *Limits) orAlias(alias string) *Limits {
	return &Limits{Words: l.Words, text: l.text, allow: func(v any) bool { return v == alias || l.allow(v) }}
}

// upToBytes is for names.
func upToBytes(most int) *Limits {
	return &Limits{
		text:  fmt.Sprintf("up to %d bytes of UTF-8", most),
		allow: func(v any) bool { return len(v.(string)) <= most && utf8.ValidString(v.(string)) },
	}
}

// format returns a value as text, a duration without trailing zeros: 1m instead of 1m0s.
func format(v any) string {
	text := fmt.Sprint(v)
	for _, zero := range []string{"m0s", "h0m"} {
		if strings.HasSuffix(text, zero) {
			text = text[:len(text)-2]
		}
	}
	return text
}
