"""How tests reach the nodes that test/clients has started."""

import os
from typing import Any

ADDRESSES = os.environ.get("DYNAMO_ADDR", "")
PATIENT: dict[str, Any] = {"timeout": 60, "attempt_timeout": 60}  # a busy machine causes no retry
