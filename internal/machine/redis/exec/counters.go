package exec

import (
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

const (
	errFloat    = "ERR value is not a valid float"
	errInfinite = "ERR increment would produce NaN or Infinity"
)

// Redis adds fractions in the type long double of C. These are its limits on x86, and that of Redis for its text.
const (
	floatBits     = 64
	floatExponent = 16384
	maxFloatBytes = 5 << 10
)

func counterHandlers() map[string]handler {
	return map[string]handler{
		"incrbyfloat": onString(incrbyfloat),
	}
}

func (k *key) add(n int64) Reply {
	if k.isNot(kinds.String) {
		return Error(syntax.ErrWrongType)
	}
	sum := addInteger(k.number(), n, syntax.ErrInteger)
	k.put(kinds.String, strconv.AppendInt(nil, sum.Number, 10))
	return sum
}

// number returns the text of a counter. A missing key counts as 0.
func (k *key) number() []byte {
	if !k.Exists() {
		return []byte("0")
	}
	return k.Data
}

// addInteger returns a sum, or the error line notNumber if text is no integer.
func addInteger(text []byte, n int64, notNumber string) Reply {
	before, isNumber := types.Number(text)
	switch {
	case !isNumber:
		return Error(notNumber)
	case n > 0 && before > math.MaxInt64-n, n < 0 && before < math.MinInt64-n:
		return Error(syntax.ErrOverflow)
	}
	return Integer(before + n)
}

func incrbyfloat(k *key, args [][]byte) Reply {
	n := parseFloat(args[0])
	if n == nil {
		return Error(errFloat)
	}
	sum := addFloat(k.number(), n, errFloat)
	k.put(kinds.String, sum.Data)
	return sum
}

// addFloat is addInteger for fractions. The sum is a text with at most 17 decimals.
func addFloat(text []byte, n *big.Float, notNumber string) Reply {
	sum := parseFloat(text)
	switch {
	case sum == nil:
		return Error(notNumber)
	case sum.IsInf() || n.IsInf() || sum.Add(sum, n).MantExp(nil) > floatExponent:
		return Error(errInfinite)
	}
	digits := strings.TrimSuffix(strings.TrimRight(sum.Text('f', 17), "0"), ".")
	if digits == "-0" {
		digits = "0"
	}
	return Bulk([]byte(digits))
}

// parseFloat returns a decimal number, or nil if text is none.
func parseFloat(text []byte) *big.Float {
	if len(text) >= maxFloatBytes {
		return nil
	}
	s := strings.Replace(strings.ToLower(string(text)), "infinity", "inf", 1)
	f, _, err := big.ParseFloat(s, 10, floatBits, big.ToNearestEven)
	if err != nil || strings.Contains(s, "p") || max(f.MantExp(nil), -f.MantExp(nil)) > floatExponent {
		return nil
	}
	return f
}
