package coretest

import (
	"fmt"
	"reflect"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/histogram"
)

// FillNumbers sets each number in v to a different value multiplied by factor, and puts factor
// durations into each histogram.
func FillNumbers(v reflect.Value, next *uint64, factor int) {
	if _, ok := reflect.TypeAssert[histogram.Histogram](v); ok {
		h := histogram.New([]time.Duration{time.Second})
		for range factor {
			h.Observe(time.Millisecond)
		}
		v.Set(reflect.ValueOf(h))
		return
	}
	*next++
	switch {
	case v.CanUint():
		v.SetUint(*next * uint64(factor))
	case v.CanInt():
		v.SetInt(int64(*next) * int64(factor))
	case v.Kind() == reflect.String:
		v.SetString(fmt.Sprint("n", *next))
	case v.Kind() == reflect.Array:
		for i := range v.Len() {
			FillNumbers(v.Index(i), next, factor)
		}
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				FillNumbers(v.Field(i), next, factor)
			}
		}
	}
}

// Filled returns a value whose numbers are set by FillNumbers.
func Filled[T any](factor int) (v T) {
	var next uint64
	FillNumbers(reflect.ValueOf(&v).Elem(), &next, factor)
	return v
}
