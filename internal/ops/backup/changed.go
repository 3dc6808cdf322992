package backup

// Changed compares the records that an earlier backup has with the present ones, both in order. It returns the present
// records that differ, and records with the digest 0 for keys that are gone. The result covers the keys behind after,
// up to through; the zero name: to the end.
func Changed(known, present []Record, after, through Name) (out []Record) {
	inside := func(r []Record) bool { return len(r) > 0 && (through.IsZero() || r[0].Name().Compare(through) <= 0) }
	for len(known) > 0 && known[0].Name().Compare(after) <= 0 {
		known = known[1:]
	}
	for {
		order := 0
		switch k, p := inside(known), inside(present); {
		case !k && !p:
			return out
		case !k:
			order = 1
		case !p:
			order = -1
		default:
			order = known[0].Name().Compare(present[0].Name())
		}
		var r Record
		before := uint64(0)
		if order <= 0 {
			r.Key, r.Database, before = known[0].Key, known[0].Database, known[0].Digest
			known = known[1:]
		}
		if order >= 0 {
			r, present = present[0], present[1:]
		}
		if r.Digest != before {
			out = append(out, r)
		}
	}
}
