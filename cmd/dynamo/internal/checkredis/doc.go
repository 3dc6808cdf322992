// Package checkredis has the command dynamo check-redis, which says whether an application can move from Redis.
package checkredis
