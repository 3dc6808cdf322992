"""A session engine and a cache backend for Django."""
