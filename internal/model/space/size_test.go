package space

import "testing"

func TestParseSize(t *testing.T) {
	for text, want := range map[string]uint64{
		"0": 0, "1500": 1500, "12B": 12, "2kB": 2000, "128MiB": 128 << 20, " 128 mib ": 128 << 20, "128Mi": 128 << 20, "1.5GiB": 3 << 29,
		"4.35MB": 4_350_000, "1TB": 1e12,
	} {
		if got, ok := ParseSize(text); !ok || got != want {
			t.Errorf("%q is %d, %v; want %d", text, got, ok, want)
		}
	}
	for _, text := range []string{"", "MiB", "128M", "-1MiB", "1.500", "1,5GiB", "1.2.3kB", "10 apples", "9999999TiB"} {
		if got, ok := ParseSize(text); ok {
			t.Errorf("%q is accepted as %d", text, got)
		}
	}
}
