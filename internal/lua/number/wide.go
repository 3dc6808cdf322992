package number

import (
	"math"
	"sync"
)

// wide is a double-double number: high is its value rounded to a float64, and low is the rest.
type wide struct{ high, low float64 }

// sum returns x + y without rounding.
func sum(x, y float64) wide {
	high := x + y
	fromY := high - x
	return wide{high, (x - (high - fromY)) + (y - fromY)}
}

// orderedSum is a faster sum for an x that is 0 or at least as large as y.
func orderedSum(x, y float64) wide {
	high := x + y
	return wide{high, y - (high - x)}
}

// product returns x * y without rounding.
func product(x, y float64) wide {
	high := float64(x * y) // the conversion forbids a fused operation
	return wide{high, math.FMA(x, y, -high)}
}

func (x wide) plus(y wide) wide {
	s := sum(x.high, y.high)
	return orderedSum(s.high, s.low+(x.low+y.low))
}

func (x wide) times(y wide) wide {
	p := product(x.high, y.high)
	return orderedSum(p.high, p.low+(x.high*y.low+x.low*y.high))
}

func (x wide) over(y wide) wide {
	quotient := x.high / y.high
	rest := x.plus(y.times(wide{high: -quotient}))
	return orderedSum(quotient, rest.high/y.high)
}

func timesLn2(x float64) wide {
	const high = 0x1.62e42fefa39efp-1
	return wide{high, math.Ln2 - high}.times(wide{high: x})
}

const (
	stepBits = 8
	steps    = 1 << stepBits
)

// rootsOfTwo returns 2^(i/steps) for each i, from the Taylor series of exp.
//
//nolint:gochecknoglobals // a constant table
var rootsOfTwo = sync.OnceValue(func() *[steps]wide {
	var roots [steps]wide
	for i := range roots {
		x, term := timesLn2(float64(i)/steps), wide{high: 1}
		for n := 1.0; n < 30; n++ {
			roots[i] = roots[i].plus(term)
			term = term.times(x).over(wide{high: n})
		}
	}
	return &roots
})

// exp returns e^x as mantissa * 2^exponent, with about 80 correct bits. The table leaves so little of x that a short series is enough.
func (x wide) exp() (mantissa wide, exponent int) {
	n := math.RoundToEven(x.high * (steps / math.Ln2))
	rest := x.plus(timesLn2(-n / steps))
	r := rest.high
	series := product(r, r/2)
	series.low += r*rest.low + r*r*r*(1.0/6+r*(1.0/24+r*(1.0/120+r*(1.0/720+r*(1.0/5040)))))
	root := rootsOfTwo()[int(n)&(steps-1)]
	return root.plus(root.times(rest.plus(series))), int(n) >> stepBits
}

// wideLog returns the natural logarithm of a positive, finite number. The table brings x so close to 1 that a short series is enough.
func wideLog(x float64) wide {
	if x < 0x1p-1022 { // on some processors, math.Log is wrong for subnormal numbers
		return wideLog(x * 0x1p64).plus(timesLn2(-64))
	}
	n := math.RoundToEven(math.Log(x) * (steps / math.Ln2))
	nearOne := rootsOfTwo()[int(-n)&(steps-1)].times(wide{high: scale(x, int(-n)>>stepBits)})
	rest := orderedSum(nearOne.high-1, nearOne.low)
	r := rest.high
	series := product(r, -r/2)
	series.low += -r*rest.low + r*r*r*(1.0/3-r*(1.0/4-r*(1.0/5-r*(1.0/6-r*(1.0/7-r/8)))))
	return timesLn2(n / steps).plus(rest.plus(series))
}

// scale is math.Ldexp, but faster for the exponents of normal numbers.
func scale(x float64, exponent int) float64 {
	const bias = 1023
	if -bias < exponent && exponent <= bias {
		return x * math.Float64frombits(uint64(exponent+bias)<<52)
	}
	return math.Ldexp(x, exponent)
}
