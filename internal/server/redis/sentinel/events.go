package sentinel

import (
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// IsChannel reports whether clients of Sentinel expect its events on a channel. Every user may subscribe to such a channel, and no
// client may publish on it.
func IsChannel(name string) bool {
	switch name {
	case "+switch-master", "+sdown", "-sdown", "+odown", "-odown", "+slave", "+sentinel", "-dup-sentinel", "+reboot", "+reset-master",
		"+slave-reconf-sent", "+slave-reconf-inprog", "+slave-reconf-done", "+replica-reconf-done", "+convert-to-slave", "+fix-slave-config",
		"+new-epoch", "+try-failover", "+elected-leader", "+promoted-slave", "+failover-end", "+failover-end-for-timeout",
		"+role-change", "-role-change", "+tilt", "-tilt":
		return true
	case "fix-slave-config", "failover-end", "failover-end-for-timeout":
		// Lettuce subscribes to these without the plus sign, in one command with the others. A refusal would fail the whole command.
		return true
	}
	return false
}

// IsPattern reports whether a pattern is one with which node-redis subscribes to these events.
func IsPattern(pattern string) bool {
	return IsChannel(pattern) || pattern == "[-+]sdown" || pattern == "[-+]odown" || pattern == "switch-master"
}

// Switch says that a name has got another address.
type Switch struct {
	Name     string
	From, To Node
}

// switchesSince returns the names that had other addresses in earlier masters.
func (d *Directory) switchesSince(earlier []Master) (switches []Switch) {
	for _, old := range earlier {
		present, ok := d.Master(old.Name)
		if ok && (present.Host != old.Host || present.Port != old.Port) {
			switches = append(switches, Switch{Name: old.Name, From: old.Node, To: present.Node})
		}
	}
	return switches
}

// Events returns the messages that announce the switch.
func (s Switch) Events() []core.Publication {
	return []core.Publication{
		event("+switch-master", s.Name, s.From.Host, s.From.Port, s.To.Host, s.To.Port),
		// node-redis misses the first message, because its pattern lacks the plus sign. The second one makes it ask again.
		event("+sdown", "master", s.Name, s.From.Host, s.From.Port),
	}
}

func event(channel string, words ...string) core.Publication {
	return core.Publication{Channel: []byte(channel), Data: []byte(strings.Join(words, " "))}
}
