// Package expiry answers three questions about the versions of a key: what is visible at a time (visible.go), when the
// key is due for background work (due.go), and what may be removed (remove.go). The answers follow from the key's lives,
// which [Of] collects. late.go has the rules for additions after a deadline, change.go what writers must record, and old.go
// the rules for the data of old releases.
//
// # Lives
//
// A client adds milk to the missing set "cart". That begins a life, which is named after the dot of this version. Later
// members carry the same name. EXPIRE writes one version without data, which says that this life expires at 12:00. So the
// TTL also holds for members that the writer has not seen, but not for tomorrow's cart, which is another life. Each put
// begins a life too.
//
// At 11:50 the link between EU and US breaks, and EU extends the cart until 13:00. In US it expires at 12:00. US cannot know
// whether the cart was extended, so it only hides the milk: readers ignore it, removals replace it, and other changes leave
// it alone. At 12:10 a client in US adds tea, which begins a second life. When the link is back, the first life lasts until
// 13:00 everywhere. Lives of a set that overlap expire together, so the cart shows milk and tea until then.
//
// Hidden lives leave a key only when a removal round finds that no node has extended them, and that none will
// (removable.go). A whole value is not hidden but loses its data, because a node that extends it has a copy.
package expiry
