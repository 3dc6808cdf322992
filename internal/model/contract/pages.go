package contract

import "iter"

// Keys yields the keys of a list that nodes return in pages. page returns the page at a cursor, and the
// cursor of the next one, which is empty after the last page. After an error the sequence ends.
//
// The sequence begins at *cursor, and keeps it at the page whose keys it yields. A nil cursor means the
// first page.
func Keys(cursor *string, page func(cursor string) (keys [][]byte, next string, err error)) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		at := cursor
		if at == nil {
			at = new(string)
		}
		for more := true; more; more = *at != "" {
			keys, next, err := page(*at)
			if err != nil {
				yield("", err)
				return
			}
			for _, key := range keys {
				if !yield(string(key), nil) {
					return
				}
			}
			*at = next
		}
	}
}
