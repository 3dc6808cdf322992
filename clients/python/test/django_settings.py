"""Django's settings for the tests, which can share a process."""

from uuid import uuid4

from django.conf import settings
from nodes import ADDRESSES, PATIENT


def configure_django() -> None:
    if not settings.configured:
        settings.configure(SECRET_KEY=uuid4().hex, SESSION_DYNAMO={"LOCATION": ADDRESSES, "OPTIONS": PATIENT})
