"""Stores sessions as hashes, so that concurrent requests can change different fields."""

import os
import secrets
from typing import cast

import redis


class SessionStore:
    """Keeps each session until a logout, or until it was not used for `idle_seconds`.

    The client needs decode_responses=True. All methods can raise redis.RedisError.
    """

    def __init__(self, db: redis.Redis, idle_seconds: int) -> None:
        self.db = db
        self.idle_seconds = idle_seconds

    def create(self, user: str) -> str:
        """Start a session, and return its ID for a cookie."""
        session_id = secrets.token_urlsafe(32)  # random, so it needs no check that it is new
        self._write(session_id, "user", user)
        return session_id

    def load(self, session_id: str) -> dict[str, str] | None:
        """Return the fields of a session and extend it, or return None if it has expired."""
        key = f"session:{session_id}"
        fields = cast("dict[str, str]", self.db.hgetall(key))
        # A write that races with a logout creates the hash again, but without the field "user".
        if "user" not in fields:
            return None
        self.db.expire(key, self.idle_seconds)
        return fields

    def set(self, session_id: str, field: str, value: str) -> None:
        """Change one field. Of two concurrent changes of the same field, the later one stays."""
        if field == "user":
            raise ValueError('the field "user" cannot change; create a new session')
        self._write(session_id, field, value)

    def destroy(self, session_id: str) -> None:
        """End a session. Nodes that are cut off still have it until they are connected again."""
        self.db.delete(f"session:{session_id}")

    def _write(self, session_id: str, field: str, value: str) -> None:
        key = f"session:{session_id}"
        pipeline = self.db.pipeline(transaction=False)  # the database has no MULTI
        pipeline.hset(key, field, value)
        pipeline.expire(key, self.idle_seconds)
        pipeline.execute()


def describe(fields: dict[str, str] | None) -> str:
    if fields is None:
        return "no session"
    return " ".join(f"{field}={value}" for field, value in sorted(fields.items()))


def main() -> None:
    url = os.environ.get("REDIS_URL") or "redis://127.0.0.1:7171"
    with redis.Redis.from_url(url, decode_responses=True, socket_timeout=5) as db:
        sessions = SessionStore(db, idle_seconds=30 * 60)

        session_id = sessions.create("ada")
        print("after the login:", describe(sessions.load(session_id)))
        minutes = round(db.ttl(f"session:{session_id}") / 60)
        print(f"the session expires in {minutes} minutes")

        sessions.set(session_id, "theme", "dark")
        sessions.set(session_id, "language", "en")
        print("after two changes:", describe(sessions.load(session_id)))

        sessions.destroy(session_id)
        print("after the logout:", describe(sessions.load(session_id)))

        sessions.set(session_id, "theme", "light")
        print("after a late change:", describe(sessions.load(session_id)))


if __name__ == "__main__":
    main()
