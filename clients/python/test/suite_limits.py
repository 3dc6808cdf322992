"""Runs the tests of limits for storages and fixed windows: suite_limits.py FOLDER-OF-ITS-SOURCE."""

import os
import sys
from uuid import uuid4

import pytest
from nodes import ADDRESSES

from dynamo_kv.limits import DynamoStorage

SUITES = {"TestConcreteStorages": "test_storage.py", "TestFixedWindow": "test_strategy.py"}


class Plugin:
    @pytest.hookimpl(tryfirst=True)
    def pytest_generate_tests(self, metafunc: pytest.Metafunc) -> None:
        """Replaces the storages that a suite lists with ours."""
        suite = metafunc.definition.parent
        if not suite or suite.name not in SUITES:
            return
        suite.own_markers.clear()
        arguments = {
            "uri": f"dynamo://{ADDRESSES}",
            "args": {"prefix": f"{uuid4()}/"},
            "expected_instance": DynamoStorage,
            "fixture": None,
        }
        for name in arguments.keys() & metafunc.fixturenames:
            metafunc.parametrize(name, [arguments[name]])


tests = [f"{sys.argv[1]}/tests/{file}::{suite}" for suite, file in SUITES.items()]
# Its conftest.py and its options are for containers with other databases.
sys.exit(
    pytest.main(
        ["-q", "--noconftest", "-c", os.devnull, "--rootdir", sys.argv[1], "--disable-warnings", *tests],
        [Plugin()],
    )
)
