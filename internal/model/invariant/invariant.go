package invariant

// Check panics in tests and in the simulator unless the claim holds. The claim is a sentence that says what is true.
func Check(holds bool, claim string) {
	if !holds && Checking() {
		broken(claim)
	}
}

// Require is like Check, but also stops the shipped program. Use it where going on would store what is wrong.
func Require(holds bool, claim string) {
	if !holds {
		broken(claim)
	}
}

func broken(claim string) {
	panic("dynamo: broken invariant: " + claim)
}
