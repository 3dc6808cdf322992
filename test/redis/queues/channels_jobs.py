"""The RedisChannelLayer of channels-redis, with several receivers of one channel."""

from channels_redis.core import RedisChannelLayer

import jobs

# The layer waits for as long as the default socket timeout of redis-py.
layer = RedisChannelLayer(hosts=[{"address": jobs.URL, "socket_timeout": 15}])


async def work() -> None:
    while True:
        jobs.perform((await layer.receive("mail"))["name"])


jobs.run_async(work, lambda name: layer.send("mail", {"type": "job", "name": name}))
