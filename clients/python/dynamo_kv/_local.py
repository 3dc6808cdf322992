"""State that a forked process, or another event loop, must not share."""

import os
from collections.abc import Callable


class Local[T]:
    """A value that is made anew when its owner changes. A fork can copy a mutex while a thread holds it."""

    def __init__(self, make: Callable[[], T], owner: Callable[[], object] = os.getpid) -> None:
        self._make = make
        self._owner = owner
        self._values: dict[object, T] = {}

    def get(self) -> T:
        owner = self._owner()
        value = self._values.get(owner)
        if value is None:
            value = self._values.setdefault(owner, self._make())  # atomic, so all threads get the same one
            self._values = {owner: value}
        return value
