"""Lets most fuzzed requests pass the rules that schemas cannot express."""

import zlib

import schemathesis

# Nodes refuse a request with parameters of both groups of a pair, and schemathesis likes to send all.
EXCLUSIVE = [
    ({"ttl"}, {"expires"}),
    ({"If-Match"}, {"If-None-Match"}),
    ({"db"}, {"r", "w", "quorum", "repair", "own", "Idempotency-Key"}),
    ({"node"}, {"datacentre"}),
]


@schemathesis.hook
def map_case(_: schemathesis.HookContext, case: schemathesis.Case) -> schemathesis.Case:
    """Drop one group of each pair. The request itself decides which, so that a seed repeats."""
    parts = [part for part in (case.query, case.headers) if part]
    choices = zlib.crc32(repr((case.path_parameters, case.query)).encode())
    for i, pair in enumerate(EXCLUSIVE):
        if all(any(name in part for part in parts for name in group) for group in pair):
            for part in parts:
                for name in pair[choices >> i & 1]:
                    part.pop(name, None)
    return case


@schemathesis.hook
def filter_case(_: schemathesis.HookContext, case: schemathesis.Case) -> bool:
    """Leave out requests whose only mistake is an unknown header, which HTTP allows.

    Schemathesis does so itself, unless the request also has a header with a number.
    """
    return "x-schemathesis-unknown-property" not in (case.headers or {})
