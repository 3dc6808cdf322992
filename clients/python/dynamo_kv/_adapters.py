"""Fits the keys and TTLs of frameworks into the limits of the nodes."""

from hashlib import sha256

from ._wire import to_bytes

MAX_KEY_BYTES = 2048
MAX_TTL = 36_500 * 86_400  # seconds
HASHED = "#sha256:"


def stored_key(prefix: str, name: str, owner: str = "") -> str:
    """Returns the key for a name. One that the nodes would not take is replaced by `owner` and its hash."""
    key = prefix + name
    # A visitor who chooses the hash of a long name as a name must not reach that entry.
    if _fits(key) and not name.startswith(HASHED):
        return key
    return prefix + owner + HASHED + sha256(key.encode("utf-8", "surrogatepass")).hexdigest()


def _fits(key: str) -> bool:
    try:
        return len(to_bytes(key)) <= MAX_KEY_BYTES
    except UnicodeEncodeError:  # half of a surrogate pair, which JSON can carry
        return False
