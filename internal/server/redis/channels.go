package redis

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// describeChannels answers PUBSUB for the whole cluster. The rights are those of subscriptions to the same channels. Sharded
// channels never have subscribers, because SSUBSCRIBE is refused.
func describeChannels(c *call, args [][]byte) {
	switch sub, names := lowerName(args[1]), args[2:]; {
	case (sub == "channels" || sub == "shardchannels") && len(names) > 1:
		c.fail("ERR unknown subcommand or wrong number of arguments for '" + string(args[1]) + "'. Try PUBSUB HELP.")
	case (sub == "numpat" || sub == "help") && len(names) > 0:
		c.fail(syntax.WrongArity("pubsub|" + sub))
	case sub == "channels":
		c.listChannels(names)
	case sub == "numsub":
		c.countSubscribers(names)
	case sub == "numpat":
		c.countPatterns()
	case sub == "shardchannels":
		c.reply = func(_ *call, w *writer) { w.array(0) }
	case sub == "shardnumsub":
		if channels, ok := c.subscriptionNames(names); ok {
			c.replyWithCounts(channels, make([]int, len(channels)))
		}
	case sub == "help":
		c.reply = writeChannelsHelp
	default:
		c.fail(syntax.UnknownSubcommand("pubsub", args[1]))
	}
}

// mayDescribeChannels reports whether the client may read some channels or prefixes of channels, and the node knows the subscribers
// of the cluster. If not, the call fails.
func (c *call) mayDescribeChannels(names ...string) bool {
	s := c.session.server
	for _, name := range names {
		if !c.allows(s.needs.read, name) {
			return false
		}
	}
	if line := s.checkChannels(); line != "" {
		c.fail(line)
		return false
	}
	if s.Cluster != nil && s.Cluster.Agreed() < core.FormatRedisClients {
		c.unsupported(refusal.NoCommand, "ERR PUBSUB is not supported until the upgrade of the cluster is complete; see dynamo status")
		return false
	}
	return true
}

// listChannels replies with the channels that have subscribers. args may have a pattern.
func (c *call) listChannels(args [][]byte) {
	patterns, ok := c.subscriptionNames(args)
	if !ok {
		return
	}
	pattern := []byte("*")
	if len(patterns) > 0 {
		pattern = []byte(patterns[0])
	}
	if !c.mayDescribeChannels(string(syntax.LiteralPrefix(pattern))) {
		return
	}
	channels := slices.DeleteFunc(c.session.server.broker.Channels(), func(name string) bool { return !syntax.Matches(pattern, []byte(name)) })
	channels = slices.Clone(channels) // the reply may wait, and must not keep the memory for all channels
	size := int64(0)
	for _, name := range channels {
		size += replyEntryBytes + int64(len(name))
	}
	if !c.reserve(clientop.OpList, size) {
		return
	}
	c.reply = func(_ *call, w *writer) {
		w.array(len(channels))
		for _, name := range channels {
			w.text(name)
		}
	}
}

func (c *call) countSubscribers(args [][]byte) {
	channels, ok := c.subscriptionNames(args)
	if !ok || !c.mayDescribeChannels(channels...) {
		return
	}
	counts := make([]int, len(channels))
	for i, name := range channels {
		counts[i] = c.session.server.broker.CountSubscribers(name)
	}
	c.replyWithCounts(channels, counts)
}

// replyWithCounts replies with each channel and its count. As in Redis, that is an array in RESP3 too.
func (c *call) replyWithCounts(channels []string, counts []int) {
	c.reply = func(_ *call, w *writer) {
		w.array(2 * len(channels))
		for i, name := range channels {
			w.text(name)
			w.integer(int64(counts[i]))
		}
	}
}

func (c *call) countPatterns() {
	if c.mayDescribeChannels("") {
		n := c.session.server.broker.CountPatterns()
		c.reply = func(_ *call, w *writer) { w.integer(int64(n)) }
	}
}

func writeChannelsHelp(_ *call, w *writer) {
	lines := []string{
		"PUBSUB describes the subscribers at all nodes. Its subcommands are:",
		"CHANNELS [<pattern>]",
		"    The channels that have subscribers, or those of them that match the pattern.",
		"NUMSUB [<channel> ...]",
		"    The number of subscribers of each channel, without those of patterns.",
		"NUMPAT",
		"    The number of different patterns that have subscribers.",
		"SHARDCHANNELS [<pattern>]",
		"    Nothing, because there are no sharded channels.",
		"SHARDNUMSUB [<channel> ...]",
		"    0 for each channel, for the same reason.",
		"HELP",
		"    This text.",
	}
	w.array(len(lines))
	for _, line := range lines {
		w.status(line)
	}
}
