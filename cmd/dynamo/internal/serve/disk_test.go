package serve

import (
	"path/filepath"
	"testing"
)

func TestHintsFollowTheDisk(t *testing.T) {
	for name, c := range map[string]struct {
		args       []string
		disk, want int64
	}{
		"large":         {nil, 1000 << 30, 20 << 30},
		"small":         {nil, 10 << 30, 1 << 30},
		"nobody knows":  {nil, 0, 1 << 30},
		"set":           {[]string{"--max-hint-bytes", "1073741824"}, 1000 << 30, 1 << 30},
		"set in a file": {[]string{"--config", writeConfig(t, "max-hint-bytes: 2097152")}, 1000 << 30, 2 << 20},
		"all in memory": {[]string{"--engine", "memory"}, 1000 << 30, 1 << 30},
	} {
		s, _, err := loaded(t, c.args...)
		if err != nil {
			t.Fatal(err)
		}
		if s.sizeHints(c.disk); s.config.MaxHintBytes != c.want {
			t.Errorf("%s: hints may have %d bytes; want %d", name, s.config.MaxHintBytes, c.want)
		}
	}
	if diskBytes(filepath.Join(t.TempDir(), "not", "yet")) <= 0 {
		t.Error("the disk of a directory that does not exist yet is unknown")
	}
}
