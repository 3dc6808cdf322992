"""The names of _async/order.py for threads, where no call waits.

The calls of one thread cannot overlap, and those of separate threads have no order.
"""

import math
from collections.abc import Hashable, Sequence

from .._state import Access


class Order:
    pass


class Turn:
    def __init__(self, order: Order, names: Sequence[Hashable], access: Access) -> None:
        pass

    def wait(self, timeout: float) -> float:
        return math.inf

    def end(self) -> None:
        pass
