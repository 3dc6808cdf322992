package spacesaving

// Slots is the number of items that a Summary keeps.
const Slots = 16

// Summary keeps each item that has more than 1/Slots of the total weight. The zero value is empty.
type Summary struct {
	items   [Slots]uint64
	weights [Slots]uint64 // at least the true weight of the item; 0: the slot is free
}

// Add adds a positive weight to an item, and returns the item's slot. isNew means that the slot was free or had another item.
func (s *Summary) Add(item, weight uint64) (slot int, isNew bool) {
	for i := range s.items {
		if s.items[i] == item && s.weights[i] > 0 {
			s.weights[i] += weight
			return i, false
		}
	}

	// The item may have been here before, with at most the lowest weight. It inherits that weight, because otherwise all new
	// items would replace each other in one slot, and none could grow.
	slot = s.lightest()
	s.items[slot] = item
	s.weights[slot] += weight
	return slot, true
}

// IsUsed reports whether a slot has an item.
func (s *Summary) IsUsed(slot int) bool { return s.weights[slot] > 0 }

func (s *Summary) lightest() (slot int) {
	lowest := s.weights[0]
	for i, weight := range &s.weights {
		if weight < lowest {
			slot = i
			lowest = weight
		}
	}
	return slot
}
