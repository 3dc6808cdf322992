package lua

func tableLibrary() *Table {
	return NewLibrary("table", Functions{
		"concat": tableConcat, "foreach": tableForEach, "foreachi": tableForEachItem, "insert": tableInsert,
		"maxn": tableMaxN, "remove": tableRemove, "setn": tableSetN, "sort": tableSort,
		"getn": func(s *State) int { return s.Return(Number(s.tableArg().length())) },
	}, nil)
}

func tableConcat(s *State) int {
	separator, t := optional(s, s.textArg, 2, ""), s.tableArg()
	first, last := optional(s, s.intArg, 3, 1), optional(s, s.intArg, 4, t.length())
	out := buffer{s: s}
	for i := first; i <= last; i++ {
		text, ok := ToText(t.Item(i))
		if !ok {
			s.failCall("invalid value (%s) at index %d in table for 'concat'", typeName(t.Item(i)), i)
		}
		out.write(text)
		if i == last {
			break
		}
		out.write(separator)
	}
	return s.Return(out.finish())
}

func tableForEach(s *State) int {
	t, f := s.tableArg(), s.functionArg(2)
	for key, value := s.next(t, nil); key != nil; key, value = s.next(t, s.pop()) {
		s.push(key)
		if result := s.Call(f, key, value); result != nil {
			return s.Return(result)
		}
	}
	return 0
}

func tableForEachItem(s *State) int {
	t, f := s.tableArg(), s.functionArg(2)
	for i := range t.length() {
		if result := s.Call(f, Number(i+1), t.Item(i+1)); result != nil {
			return s.Return(result)
		}
	}
	return 0
}

func tableInsert(s *State) int {
	t, count := s.tableArg(), len(s.Args())
	end := t.length() + 1
	at := end
	if count == 3 {
		at = s.intArg(2)
	} else if count != 2 {
		s.failCall("wrong number of arguments to 'insert'")
	}
	for i := end; i > at; i-- {
		s.SetItem(t, i, t.Item(i-1))
	}
	s.SetItem(t, at, s.Arg(count))
	return 0
}

func tableRemove(s *State) int {
	t := s.tableArg()
	last := t.length()
	at := optional(s, s.intArg, 2, last)
	if at < 1 || at > last {
		return 0
	}
	removed := t.Item(at)
	for i := at; i < last; i++ {
		s.SetItem(t, i, t.Item(i+1))
	}
	s.SetItem(t, last, nil)
	return s.Return(removed)
}

func tableMaxN(s *State) int {
	var largest Number
	for key := range s.tableArg().All() {
		if n, ok := key.(Number); ok {
			largest = max(largest, n)
		}
	}
	return s.Return(largest)
}

func tableSetN(s *State) int {
	s.tableArg()
	s.failCall("'setn' is obsolete")
	return 0
}

func tableSort(s *State) int {
	t := s.tableArg()
	sorter{s, t, optional(s, s.functionArg, 2, nil)}.sort(1, t.length())
	return 0
}

// sorter is Sedgewick's quicksort with the median of three. Another algorithm would leave equal items in another order than Redis.
type sorter struct {
	s     *State
	list  *Table
	order Value // nil: the operator <
}

func (q sorter) less(a, b Value) bool {
	if q.order != nil {
		return isTrue(q.s.Call(q.order, a, b))
	}
	q.s.CheckTime()
	return q.s.less(a, b, false)
}

func (q sorter) swap(i, j int) {
	a, b := q.list.Item(i), q.list.Item(j)
	q.s.SetItem(q.list, i, b)
	q.s.SetItem(q.list, j, a)
}

// sortPair orders two items, and reports whether it has swapped them.
func (q sorter) sortPair(i, j int) bool {
	reversed := q.less(q.list.Item(j), q.list.Item(i))
	if reversed {
		q.swap(i, j)
	}
	return reversed
}

// sort recurses only into the smaller part, so its depth is logarithmic.
func (q sorter) sort(first, last int) {
	for first < last {
		size, middle := last-first+1, first+(last-first)/2
		q.sortPair(first, last)
		if size > 2 && !q.sortPair(first, middle) {
			q.sortPair(middle, last)
		}
		if size <= 3 {
			return
		}
		q.swap(middle, last-1)
		if split := q.partition(first, last); split-first < last-split {
			q.sort(first, split-1)
			first = split + 1
		} else {
			q.sort(split+1, last)
			last = split - 1
		}
	}
}

// partition moves the pivot from last-1 to its final place, which it returns.
func (q sorter) partition(first, last int) int {
	pivot := q.list.Item(last - 1)
	q.s.push(pivot)
	for up, down := first+1, last-2; ; up, down = up+1, down-1 {
		for ; q.less(q.list.Item(up), pivot); up++ {
			q.checkOrder(up <= last)
		}
		for ; q.less(pivot, q.list.Item(down)); down-- {
			q.checkOrder(down >= first)
		}
		if down < up {
			q.swap(last-1, up)
			q.s.pop()
			return up
		}
		q.swap(up, down)
	}
}

func (q sorter) checkOrder(inBounds bool) {
	if !inBounds {
		q.s.failCall("invalid order function for sorting")
	}
}
