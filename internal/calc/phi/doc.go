// Package phi computes the suspicion level of the phi accrual failure detector
// (Hayashibara et al. 2004).
//
// Phi is -log10 of the probability that a live peer stays silent for at least as long as
// it has been silent now. The package assumes that the gaps between signs of life have a
// normal distribution. At phi 1 the suspicion is wrong one time in ten, at phi 8 one time
// in a hundred million. Real gaps are not quite normal, so a minimum deviation
// (Prior.Floor) keeps these figures realistic.
//
// Phi has no upper limit. It keeps growing with the square of the silence, because it is
// computed from the logarithm of the probability, which a float64 can hold when the
// probability itself is too small.
//
// The package has no clock: the caller passes all durations.
package phi
