"""A session engine for Django.

A session is a map. Only its creation writes the field "created", and without that field it does not exist.
So no save undoes a logout, even if the two happen on different sides of a network partition.
"""

from hashlib import sha256
from typing import Any

from django.conf import settings
from django.contrib.sessions.backends.base import VALID_KEY_CHARS, CreateError, SessionBase, UpdateError
from django.core.exceptions import ImproperlyConfigured
from django.utils.crypto import get_random_string

from .. import Map
from .._wire import to_bytes
from ._clients import client_for


def _map_of(session_key: str) -> Map:
    config = getattr(settings, "SESSION_DYNAMO", {})
    if config.keys() - {"OPTIONS"} != {"LOCATION"}:
        raise ImproperlyConfigured("the setting SESSION_DYNAMO must have LOCATION, and may have OPTIONS")
    options = dict(config.get("OPTIONS", {}))
    prefix = options.pop("prefix", "django/session/")
    name = sha256(to_bytes(session_key)).hexdigest()  # keys appear in logs, and the cookie is a secret
    return client_for(config["LOCATION"], options).map(prefix + name)


def _read(session_key: str | None) -> bytes | None:
    fields = _map_of(session_key).get() if session_key else {}
    return fields.get("data") if "created" in fields else None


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
        if self.exists(self.session_key) == must_create:
            raise CreateError if must_create else UpdateError
        fields = {"data": self.encode(session)}
        if must_create:
            fields["created"] = ""
        if (ttl := self.get_expiry_age()) > 0:
            _map_of(self.session_key).update(fields, ttl=ttl)
        else:
            self.delete()

    def delete(self, session_key: str | None = None) -> None:
        key = self.session_key if session_key is None else session_key
        if key:
            _map_of(key).delete()

    @classmethod
    def clear_expired(cls) -> None:
        """Does nothing, because the nodes remove expired sessions."""
