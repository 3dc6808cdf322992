package number

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/floattext"
)

func TestPowIsCorrectlyRounded(t *testing.T) {
	for _, x := range []float64{0.999, -1.1, 1 + 1e-9, 0.6, 2} {
		exact := big.NewFloat(1).SetPrec(300)
		for y := range 1000 {
			if want, _ := exact.Float64(); Pow(x, float64(y)) != want {
				t.Fatalf("%v^%d is %v; want %v", x, y, Pow(x, float64(y)), want)
			}
			exact.Mul(exact, big.NewFloat(x))
		}
	}
}

func TestPowersOfTen(t *testing.T) {
	for i := -300.0; i <= 300; i++ {
		power, _ := floattext.Parse(fmt.Sprint("1e", i))
		if isHalfway := i == 23; Pow(10, i) != power && !isHalfway {
			t.Errorf("10^%v is %v", i, Pow(10, i))
		}
		if Log10(power) != i {
			t.Errorf("log10(%v) is %v", power, Log10(power))
		}
	}
}

func BenchmarkPow(b *testing.B) {
	for x := 1.0; b.Loop(); x++ {
		Pow(x, 1.5)
	}
}

func TestFmodIsExact(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		y := random.NormFloat64()
		x := y * math.Round(math.Ldexp(random.NormFloat64(), random.IntN(70))) // close to a multiple, where rounding matters
		if got, want := Fmod(x, y), math.Mod(x, y); got != want {
			t.Fatalf("fmod(%v, %v) is %v; want %v", x, y, got, want)
		}
	}
}
