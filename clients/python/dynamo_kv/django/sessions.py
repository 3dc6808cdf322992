"""A session engine for Django.

A session is a map. Two fields beside "data" keep a logout from being undone, also across a network partition:

- Only its creation writes "created", and a logout removes it. So no later save revives the session.
- A logout writes "ended". A creation that was retried can leave a second "created" on a node that the logout
  does not reach.
"""

from contextlib import suppress
from hashlib import sha256
from typing import Any

from django.conf import settings
from django.contrib.sessions.backends.base import VALID_KEY_CHARS, CreateError, SessionBase, UpdateError
from django.core.exceptions import ImproperlyConfigured
from django.utils.crypto import get_random_string

from .. import Client, NotFoundError
from .._adapters import MAX_TTL
from .._errors import suppress_fallbacks_only
from .._wire import to_bytes
from ._clients import client_for


def _locate(session_key: str) -> tuple[Client, str]:
    """Returns the client and the key of a session's map."""
    config = getattr(settings, "SESSION_DYNAMO", {})
    if config.keys() - {"OPTIONS"} != {"LOCATION"}:
        raise ImproperlyConfigured("the setting SESSION_DYNAMO must have LOCATION, and may have OPTIONS")
    options = dict(config.get("OPTIONS", {}))
    prefix = options.pop("prefix", "django/session/")
    name = sha256(to_bytes(session_key)).hexdigest()  # keys appear in logs, and the cookie is a secret
    return client_for(config["LOCATION"], options), prefix + name


def _data_in(fields: dict[str, bytes]) -> bytes | None:
    """Returns the data of a session, or None if it does not exist."""
    if "created" not in fields:
        return None
    # The adapter of release 0.6 writes an empty "created". It leaves "ended" in place when it reuses an ID.
    has_ended = "ended" in fields and fields["created"] != b""
    return None if has_ended else fields.get("data")


def _read(session_key: str | None) -> bytes | None:
    if not session_key:
        return None
    client, key = _locate(session_key)
    return _data_in(client.map(key).get())


class SessionStore(SessionBase):
    def exists(self, session_key: str) -> bool:
        return _read(session_key) is not None

    def load(self) -> dict[str, Any]:
        data = _read(self.session_key)
        if data is None:
            self._session_key = None
            return {}
        return self.decode(data.decode())

    def create(self) -> None:
        self._session_key = get_random_string(32, VALID_KEY_CHARS)  # 165 random bits do not collide
        self.save(must_create=True)
        self.modified = True

    def save(self, must_create: bool = False) -> None:
        session = self._get_session(no_load=must_create)  # type: ignore[attr-defined]  # not in the stubs
        if self.session_key is None:  # it is new, or loading has not found it
            self.create()
            return
        client, key = _locate(self.session_key)
        found: dict[str, bytes] = {}
        with suppress_fallbacks_only():  # a save without "created" revives no session
            found = client.map(key).get()
            exists = _data_in(found) is not None
            if exists == must_create:
                raise CreateError if must_create else UpdateError
        ttl = min(self.get_expiry_age(), MAX_TTL)
        if ttl <= 0:
            self.delete()
        elif must_create:
            # Without this test, a copy of the request that arrives late would undo a later logout.
            remove = ["ended"] if "ended" in found else []
            client.map(key).update({"data": self.encode(session), "created": "1"}, remove=remove, ttl=ttl)
        else:
            client.map(key).put("data", self.encode(session), ttl=ttl)

    def delete(self, session_key: str | None = None) -> None:
        ending = self.session_key if session_key is None else session_key
        if not ending:
            return
        client, key = _locate(ending)
        # The mark must outlast the session. Nodes that extend the session meanwhile extend the whole map.
        ttl: float = max(1, self.get_session_cookie_age())
        with suppress(NotFoundError), suppress_fallbacks_only():
            ttl = max(ttl, client.expiry(key).get() or 0)
        client.map(key).update({"ended": ""}, remove=["created", "data"], ttl=min(ttl, MAX_TTL))

    @classmethod
    def clear_expired(cls) -> None:
        """Does nothing, because the nodes remove expired sessions."""
