package kvstore

import "testing"

func TestNumbersOfDatabases(t *testing.T) {
	for number, stored := range map[DatabaseNumber]Database{0: 16, 1: 1, 15: 15, 100: 0} {
		if got := number.Stored(GuardedZero); got != stored || stored.Number() != number || stored.IsOrdinary() != (number == 100) {
			t.Errorf("the number %d is stored as %d, and database %d has the number %d", number, got, stored, stored.Number())
		}
	}
	for _, zero := range []Database{OrdinaryDatabase, 2} {
		if DatabaseNumber(0).Stored(zero) != zero || DatabaseNumber(1).Stored(zero) != 1 || !RedisOrdinary.Stored(zero).IsOrdinary() {
			t.Errorf("the choice of database %d for the number 0 does not change exactly that number", zero)
		}
	}
}
