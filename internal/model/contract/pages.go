package contract

import "iter"

// Pages yields the elements of a list that nodes return in pages. page returns the page at a cursor, and the
// cursor of the next one, which is empty after the last page. After an error the sequence ends.
//
// The sequence begins at *cursor, and keeps it at the page whose elements it yields. A nil cursor means the
// first page.
func Pages[T any](cursor *string, page func(cursor string) (elements []T, next string, err error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		at := cursor
		if at == nil {
			at = new(string)
		}
		for more := true; more; more = *at != "" {
			elements, next, err := page(*at)
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			for _, e := range elements {
				if !yield(e, nil) {
					return
				}
			}
			*at = next
		}
	}
}

// Strings returns the keys of a page as text.
func Strings(keys [][]byte) []string {
	out := make([]string, len(keys))
	for i, key := range keys {
		out[i] = string(key)
	}
	return out
}
