package sizing

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/space"
)

// amountText matches a number, with k for thousands or m for millions. Groups of three digits may be separated by commas or underscores.
var amountText = regexp.MustCompile(`^((?:\d{1,3}(?:[,_]\d{3})+|\d+)(?:\.\d+)?(?:e\+?\d+)?) *([km]?)$`)

// parseAmount returns a number as people write it.
func parseAmount(text string) (n float64, ok bool) {
	found := amountText.FindStringSubmatch(strings.ToLower(strings.TrimSpace(text)))
	if found == nil {
		return 0, false
	}
	n, err := strconv.ParseFloat(strings.NewReplacer(",", "", "_", "").Replace(found[1]), 64)
	return n * map[string]float64{"": 1, "k": 1e3, "m": 1e6}[found[2]], err == nil
}

// parseCount returns the value of a flag that counts something.
func parseCount(name, text string, least, most int64) (int64, error) {
	n, ok := parseAmount(text)
	// A fraction is a mistake, such as 1.500 for 1500. The margin is for the rounding of 1.1m.
	if !ok || math.Abs(n-math.Round(n)) > 1e-3 || n < float64(least) || n > float64(most) {
		return 0, fmt.Errorf("%s is %q; it must be a whole number between %d and %d, such as 5000, 10M or 1e7", name, text, least, most)
	}
	return int64(math.Round(n)), nil
}

// parseBytes returns the value of a flag with a size.
func parseBytes(name, text string, least, most int64) (int64, error) {
	n, ok := space.ParseSize(text)
	if !ok || int64(n) < least || int64(n) > most {
		return 0, fmt.Errorf("%s is %q; it must be a size between %d and %d bytes, such as 100, 2kB or 1KiB", name, text, least, most)
	}
	return int64(n), nil
}

// grouped returns a number that is not negative, with commas between its groups of digits.
func grouped(n int64) string {
	if n < 1000 {
		return strconv.FormatInt(n, 10)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}
