package space

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Size formats a number of bytes with a unit, such as "1.5 MiB".
func Size(n uint64) string {
	const unit = 1 << 10
	if n < unit {
		return fmt.Sprintf("%d B", n)
	}
	value, prefix := float64(n)/unit, 0
	for ; value >= unit && prefix < len("KMGTPE")-1; prefix++ {
		value /= unit
	}
	return fmt.Sprintf("%.1f %ciB", value, "KMGTPE"[prefix])
}

// maxSize is the largest size that ParseSize reads.
const maxSize = 1 << 60

// ParseSize returns the bytes of a size such as "1.5GiB", "500 MB" or, as in Kubernetes, "128Mi". The letter case of the unit does not
// matter. A single letter is not a unit, because programs disagree on its meaning.
func ParseSize(text string) (bytes uint64, ok bool) {
	factors := map[string]float64{
		"": 1, "b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
		"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40, "ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40,
	}
	text = strings.ToLower(strings.TrimSpace(text))
	unit := strings.TrimLeft(text, "0123456789.")
	number, err := strconv.ParseFloat(strings.TrimSuffix(text, unit), 64)
	factor, known := factors[strings.TrimSpace(unit)]
	size := number * factor
	isPartOfByte := factor == 1 && size != math.Trunc(size) // a mistake, such as 1.500 for 1500
	if err != nil || !known || size > maxSize || isPartOfByte {
		return 0, false
	}
	return uint64(math.Round(size)), true
}
