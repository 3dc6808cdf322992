package sim

// Shrink removes faults from a failing plan as long as fails returns true for the rest. It
// tries to remove halves, quarters and so on, and calls fails at most tries times.
func Shrink(plan *Plan, tries int, fails func(*Plan) bool) *Plan {
	for size := (len(plan.Faults) + 1) / 2; size > 0; {
		smaller := false
		for from := 0; from < len(plan.Faults) && tries > 0; {
			tries--
			next := plan.Without(func(i int) bool { return i >= from && i < from+size })
			if fails(next) {
				plan, smaller = next, true // the next faults have moved to from
			} else {
				from += size
			}
		}
		switch {
		case tries == 0:
			return plan
		case size > 1:
			size = (size + 1) / 2
		case !smaller:
			return plan
		}
	}
	return plan
}
