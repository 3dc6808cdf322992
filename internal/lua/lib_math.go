package lua

import (
	"math"

	"github.com/dynamo-kv/dynamo/internal/lua/number"
)

const radiansPerDegree = math.Pi / 180

func mathLibrary() *Table {
	functions := Functions{
		"frexp": mathFrexp, "ldexp": mathLdexp, "modf": mathModf, "random": mathRandom, "randomseed": mathRandomSeed,
		"max": mathBest(func(x, best float64) bool { return x > best }),
		"min": mathBest(func(x, best float64) bool { return x < best }),
	}
	for name, f := range map[string]func(float64) float64{
		"abs": math.Abs, "ceil": math.Ceil, "floor": math.Floor, "sqrt": math.Sqrt,
		"exp": number.Exp, "log": number.Log, "log10": number.Log10,
		"sin": number.Sin, "cos": number.Cos, "tan": number.Tan, "asin": number.Asin, "acos": number.Acos, "atan": math.Atan,
		"sinh": number.Sinh, "cosh": number.Cosh, "tanh": math.Tanh,
		"deg": func(x float64) float64 { return x / radiansPerDegree },
		"rad": func(x float64) float64 { return x * radiansPerDegree },
	} {
		functions[name] = func(s *State) int { return s.Return(Number(f(s.numberArg(1)))) }
	}
	for name, f := range map[string]func(x, y float64) float64{"atan2": math.Atan2, "fmod": number.Fmod, "pow": number.Pow} {
		functions[name] = func(s *State) int { return s.Return(Number(f(s.numberArg(1), s.numberArg(2)))) }
	}
	return NewLibrary("math", functions, Fields{"pi": Number(math.Pi), "huge": Number(math.Inf(1))}).withAlias("mod", "fmod")
}

func mathBest(isBetter func(x, best float64) bool) Native {
	return func(s *State) int {
		best := s.numberArg(1)
		for i := 2; i <= len(s.Args()); i++ {
			if x := s.numberArg(i); isBetter(x, best) {
				best = x
			}
		}
		return s.Return(Number(best))
	}
}

func mathFrexp(s *State) int {
	fraction, exponent := math.Frexp(s.numberArg(1))
	return s.Return(Number(fraction), Number(exponent))
}

func mathLdexp(s *State) int { return s.Return(Number(math.Ldexp(s.numberArg(1), s.intArg(2)))) }

func mathModf(s *State) int {
	integer, fraction := number.Modf(s.numberArg(1))
	return s.Return(Number(integer), Number(fraction))
}

// rand48 is the generator of POSIX. Redis uses it, so a seed gives the same numbers as there.
type rand48 uint64

// next returns a number from 0 to 1, without 1.
func (x *rand48) next() float64 {
	*x = (*x*0x5DEECE66D + 0xB) % (1 << 48)
	return float64(*x>>17%math.MaxInt32) / math.MaxInt32
}

func mathRandomSeed(s *State) int {
	s.random = new(rand48(uint32(s.intArg(1)))<<16 | 0x330E)
	return 0
}

func mathRandom(s *State) int {
	if s.random == nil {
		s.random = new(rand48(s.Host.Seed()))
	}
	f, low, count := s.random.next(), 1, len(s.Args())
	switch count {
	case 0:
		return s.Return(Number(f))
	case 1:
	case 2:
		low = s.intArg(1)
	default:
		s.failCall("wrong number of arguments")
	}
	high := s.intArg(count)
	s.checkArg(low <= high, count, "interval is empty")
	return s.Return(Number(math.Floor(f*float64(int32(high-low+1))) + float64(low)))
}
