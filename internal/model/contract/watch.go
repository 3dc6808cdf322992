package contract

// WatchState says where a watcher stands with a batch of rows.
type WatchState struct {
	Reset    bool // it must drop its rows first, because the batch begins a list of all
	Listed   bool // the batch ends that list
	Progress bool // the batch has changes, and more follow
	Current  bool // the followed owner has no further changes
	Owners   int  // how many owners that one reaches, with itself
	CutOff   bool // these are no majority, so another node may have newer rows
	// Interim, unless it is empty, is the cursor for a watcher that stops within the rows of the batch. It replaces the previous
	// cursor before the first row.
	Interim string
}
