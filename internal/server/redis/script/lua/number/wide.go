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
	series.low += r*rest.low + r*r*r*(1.0/6+r*(1.0/24+r*(1.0/120+r*(1.0/720+r/5040))))
	root := rootsOfTwo()[int(n)&(steps-1)]
	return root.plus(root.times(rest.plus(series))), int(n) >> stepBits
}

// wideLog returns the natural logarithm of a positive, finite number. One step of Newton's method improves that of package math.
func wideLog(x float64) wide {
	switch d := x - 1; {
	case math.Abs(d) < 0x1p-26: // the step would lose digits here
		return sum(d, d*d*(d/3-0.5))
	case x < 0x1p-1022: // on some processors, math.Log is wrong for subnormal numbers
		return wideLog(x * 0x1p64).plus(timesLn2(-64))
	}
	guess := math.Log(x)
	power, exponent := wide{high: guess}.exp()
	return sum(guess, (math.Ldexp(x, -exponent)-power.high-power.low)/power.high)
}
