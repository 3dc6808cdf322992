package kvstore

// An entry of the kind DueClock has one of these numbers in place of a time. It says what can be removed from the clock. The order
// gives each kind of removal one range.
const (
	DueEntries int64 = iota
	DueEntriesAndCuts
	DueCuts
)
