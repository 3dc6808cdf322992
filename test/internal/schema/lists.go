package schema

import "slices"

// Lists returns all lists, by the names of their files in test/compat/testdata. They are sorted.
func Lists() map[string][]string {
	all := map[string][]string{"protocol": Protocol(), "fields": Fields(), "errors": Errors()}
	for _, lines := range all {
		slices.Sort(lines)
	}
	return all
}
