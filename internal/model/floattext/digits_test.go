package floattext

import (
	"math"
	"math/rand/v2"
	"testing"
)

func TestDigitsAreThoseOfRedis(t *testing.T) {
	for f, want := range map[float64]string{
		0.1: "0.1", -1700000000.25: "-1700000000.25", 1e-6: "0.000001", 1e-7: "1e-7", 1e21: "1e+21", 5e-324: "5e-324",
		1 << 63: "9223372036854776000", 6.55e-11: "6.550000000000001e-11",
	} {
		if got := Digits(f); got != want {
			t.Errorf("%v gives %s; want %s", f, got, want)
		}
	}
}

func TestDigitsCanBeReadBack(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		f := math.Float64frombits(random.Uint64())
		if got, _ := Parse(Digits(f)); got != f && !math.IsNaN(f) {
			t.Fatalf("%v gives %s", f, Digits(f))
		}
	}
}
