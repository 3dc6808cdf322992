"""The engine for Django's sessions that docs/redis.md describes. It creates a session without SET … NX."""

from django.contrib.sessions.backends import cache


class SessionStore(cache.SessionStore):
    def save(self, must_create=False):
        if not must_create:
            return super().save()
        self._cache.set(self.cache_key, self._get_session(no_load=True), self.get_expiry_age())
