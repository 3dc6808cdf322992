package settings

import "testing"

func TestParseCacheLimits(t *testing.T) {
	for text, want := range map[string]string{
		"":                         "",
		"2=10GiB,3=500MiB":         "2=10GiB,3=500MiB",
		" 15 = 1.5 gib, 2=1048576": "2=1MiB,15=1536MiB",
		"0=1GiB":                   "16=1GiB",
		"2=10GB,3=1000001B":        "2=10GB,3=1000001B",
	} {
		if got, ok := ParseCacheLimits(text); !ok || got.String() != want {
			t.Errorf("%q gives %q and %v; want %q", text, got.String(), ok, want)
		}
	}
	for _, text := range []string{
		"0=1GiB,16=1GiB", "1=1GiB", "17=1GiB", "-2=1GiB", "2-3=1GiB", "1GiB", "2", "2=", "2=0", "2=500", "2=-1GiB", "2=GiB", "2=1G", "2=NaN",
		"2=1GiB,", "2=1GiB,2=2GiB", "2=99999999999TiB",
	} {
		if got, ok := ParseCacheLimits(text); ok {
			t.Errorf("%q is accepted as %q", text, got.String())
		}
	}
}
