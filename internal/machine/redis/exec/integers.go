package exec

import (
	"math"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// parseAtLeast returns an integer, or line if the argument is none or is too low.
func parseAtLeast(arg []byte, least int64, line string) (int64, string) {
	if n, isNumber := types.Number(arg); isNumber && n >= least {
		return n, ""
	}
	return 0, line
}

// parseInteger returns an integer, or an error line.
func parseInteger(arg []byte) (int64, string) {
	return parseAtLeast(arg, math.MinInt64, syntax.ErrInteger)
}

// parseSize is parseInteger with its own line for a negative one.
func parseSize(arg []byte, ifNegative string) (int64, string) {
	n, line := parseInteger(arg)
	if n < 0 {
		return 0, ifNegative
	}
	return n, line
}
