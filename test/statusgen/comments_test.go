package statusgen

import "testing"

func TestCommentsSpeakOfGo(t *testing.T) {
	for _, c := range []struct{ comment, goType, want string }{
		{"absent without TLS\n", "TLSStatus", "zero without TLS"},
		{"It is absent for\nthis node.\n", "string", "It is empty for this node."},
		{"an address in --join, or --force\n", "string", "an address in Config.Seeds, or --force"},
		{"Refusals of this node. With all=true it covers\nthe cluster.\n", "[]RedisRefusal", "Refusals of this node."},
	} {
		if got := forGo(c.comment, c.goType); got != c.want {
			t.Errorf("%q becomes %q, want %q", c.comment, got, c.want)
		}
	}
}
