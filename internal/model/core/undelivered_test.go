package core

import "testing"

func TestUndeliveredSurvivesItsEncoding(t *testing.T) {
	hints := Undelivered{Known: true, Unowned: true}
	hints.Add(700, "n2")
	for _, u := range []Undelivered{{}, {Known: true}, hints} {
		if got, err := DecodeUndelivered(u.Encode()); got != u || err != nil {
			t.Errorf("%+v is decoded as %+v, %v", u, got, err)
		}
	}
	if _, err := DecodeUndelivered(hints.Encode()[1:]); err == nil {
		t.Error("a short encoding is accepted")
	}
	if !hints.MayHavePartition(700) || !hints.MayHaveOwner("n2") || hints.MayHavePartition(701) || hints.MayHaveOwner("n3") {
		t.Errorf("%+v does not name exactly partition 700 and n2", hints)
	}
}

// A member without a summary says only whether it has any hints.
func TestMemberWithoutSummaryMayHoldAnyHints(t *testing.T) {
	m := Member{}
	if !m.MayHoldHints() || !m.Undelivered.MayHavePartition(1) || !m.Undelivered.MayHaveOwner("n2") {
		t.Error("the member is not asked for hints")
	}
	if m.Delivered = true; m.MayHoldHints() {
		t.Error("the member is asked although it has no hints")
	}
}
