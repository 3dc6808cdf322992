package redis

// sortedSetCommands returns the commands for one sorted set, each with its description. Only guarded keys have them.
func sortedSetCommands() map[string]string {
	return map[string]string{
		"zadd":             "adds members to a sorted set, or changes their scores; with NX, XX, GT, LT, CH and INCR",
		"zincrby":          "adds to the score of a member",
		"zrem":             "removes members from a sorted set",
		"zpopmin":          "removes the members with the lowest scores",
		"zpopmax":          "removes the members with the highest scores",
		"zremrangebyrank":  "removes the members between two ranks",
		"zremrangebyscore": "removes the members between two scores",
		"zremrangebylex":   "removes the members between two names",
		"zcard":            "the number of members of a sorted set",
		"zscore":           "the score of a member",
		"zmscore":          "the scores of the given members",
		"zrank":            "the rank of a member, from the lowest score",
		"zrevrank":         "the rank of a member, from the highest score",
		"zcount":           "the number of members between two scores",
		"zlexcount":        "the number of members between two names",
		"zrange":           "the members in a range; with BYSCORE, BYLEX, REV, LIMIT and WITHSCORES",
		"zrevrange":        "ZRANGE with REV",
		"zrangebyscore":    "ZRANGE with BYSCORE",
		"zrevrangebyscore": "ZRANGE with BYSCORE and REV",
		"zrangebylex":      "ZRANGE with BYLEX",
		"zrevrangebylex":   "ZRANGE with BYLEX and REV",
		"zrandmember":      "random members of a sorted set",
		"zscan":            "all members of a sorted set in one reply; with MATCH",
	}
}
