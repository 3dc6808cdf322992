"""Runs Django's tests for session engines and cache backends: suite_django.py FOLDER-OF-ITS-TESTS."""

import sys
import unittest
from importlib import import_module

import django
from django.conf import settings
from django.test import TestCase, override_settings
from django.test.utils import setup_databases, setup_test_environment
from nodes import ADDRESSES

from dynamo_kv.django.sessions import SessionStore

sys.path.append(sys.argv[1])
settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3"}},
    INSTALLED_APPS=["django.contrib.sessions", "sessions_tests", "cache"],
    SECRET_KEY="only for tests",  # noqa: S106
    SESSION_DYNAMO={"LOCATION": ADDRESSES},
    USE_TZ=False,
)
django.setup()
setup_test_environment()
setup_databases(verbosity=0, interactive=False)
session_tests, cache_tests = import_module("sessions_tests.tests"), import_module("cache.tests")

suites: list[type] = [
    type("Sessions", (session_tests.SessionTestsMixin, TestCase), {"backend": SessionStore})
]
for name, guarded in ("GuardedCache", True), ("OrdinaryCache", False):
    caches = cache_tests.caches_setting_for_tests(
        exclude={"cull", "zero_cull"},  # nodes do not limit the number of entries
        BACKEND="dynamo_kv.django.cache.DynamoCache",
        LOCATION=ADDRESSES,
        OPTIONS={"guarded": guarded, "prefix": "suite/"},
    )
    suites.append(override_settings(CACHES=caches)(type(name, (cache_tests.BaseCacheTests, TestCase), {})))

tests = unittest.TestSuite(map(unittest.defaultTestLoader.loadTestsFromTestCase, suites))
sys.exit(not unittest.TextTestRunner(sys.stdout).run(tests).wasSuccessful())
