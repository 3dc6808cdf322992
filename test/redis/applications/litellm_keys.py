"""Gives each API key a rate limit. LiteLLM's own keys would need PostgreSQL."""

from fastapi import Request
from litellm.proxy._types import UserAPIKeyAuth

REQUESTS_PER_WINDOW = 5


async def authenticate(request: Request, api_key: str) -> UserAPIKeyAuth:
    return UserAPIKeyAuth(api_key=api_key, rpm_limit=REQUESTS_PER_WINDOW, tpm_limit=1_000_000)
