"""Stores sessions as maps, so that concurrent requests can change different fields."""

import os
import secrets

from dynamo_kv import Client, NotFoundError


class SessionStore:
    """Keeps each session until a logout, or until it was not used for `idle_seconds`.

    All methods can raise DynamoError.
    """

    def __init__(self, db: Client, idle_seconds: int) -> None:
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
        fields = {name: value.decode() for name, value in self.db.map(key).get().items()}
        # A write that races with a logout creates the map again, but without the field "user".
        if "user" not in fields:
            return None
        try:
            self.db.expiry(key).set(self.idle_seconds)
        except NotFoundError:  # it has ended since the read
            return None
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
        self.db.map(f"session:{session_id}").put(field, value, ttl=self.idle_seconds)


def describe(fields: dict[str, str] | None) -> str:
    if fields is None:
        return "no session"
    return " ".join(f"{field}={value}" for field, value in sorted(fields.items()))


def main() -> None:
    with Client(os.environ.get("DYNAMO_ADDR") or "127.0.0.1:7171") as db:
        sessions = SessionStore(db, idle_seconds=30 * 60)

        session_id = sessions.create("ada")
        print("after the login:", describe(sessions.load(session_id)))
        minutes = round((db.expiry(f"session:{session_id}").get() or 0) / 60)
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
