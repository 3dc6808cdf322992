"""The shop of test/clients/testdata/shops.txt, with Django and Flask-Limiter: shop.py ADDRESSES."""

import sys
from collections.abc import Iterable
from wsgiref.simple_server import make_server
from wsgiref.types import StartResponse, WSGIEnvironment

from django.conf import settings
from django.core.cache import cache
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, HttpResponse
from django.urls import path
from flask import Flask
from flask_limiter import Limiter
from limits import parse
from nodes import PATIENT

import dynamo_kv.limits  # noqa: F401

options = {**PATIENT, "shuffle": False}
nodes = {"LOCATION": sys.argv[1], "OPTIONS": options}
settings.configure(
    ALLOWED_HOSTS=["127.0.0.1"],
    CACHES={"default": {"BACKEND": "dynamo_kv.django.cache.DynamoCache", **nodes}},
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
    ROOT_URLCONF=__name__,
    SECRET_KEY="only for tests",  # noqa: S106
    SESSION_DYNAMO=nodes,
    SESSION_ENGINE="dynamo_kv.django.sessions",
)
django_app = get_wsgi_application()
flask_app = Flask(__name__)
limiter = Limiter(
    lambda: "ada", app=flask_app, storage_uri=f"dynamo://{sys.argv[1]}", storage_options=options
)


def login(request: HttpRequest) -> HttpResponse:
    request.session.cycle_key()
    request.session["user"] = request.GET["v"]
    return HttpResponse("ok")


def logout(request: HttpRequest) -> HttpResponse:
    request.session.flush()
    return HttpResponse("ok")


def cart(request: HttpRequest) -> HttpResponse:
    if "user" not in request.session:
        return HttpResponse("nobody")
    if "v" in request.GET:
        request.session["cart"] = request.GET["v"]
    return HttpResponse(f"{request.session['user']}:{request.session['cart']}")


def cached(request: HttpRequest) -> HttpResponse:
    if "v" in request.GET:
        cache.set("offer", request.GET["v"], 3600)
    return HttpResponse(cache.get("offer"))


urlpatterns = [path("login", login), path("logout", logout), path("cart", cart), path("cache", cached)]


@flask_app.get("/hit")
@limiter.limit("5/hour")
def hit() -> str:
    return "ok"


@flask_app.get("/hits")
def hits() -> str:
    return str(limiter.storage.get(parse("5/hour").key_for("ada", "hit")))


def shop(environ: WSGIEnvironment, respond: StartResponse) -> Iterable[bytes]:
    app = flask_app if environ["PATH_INFO"].startswith("/hit") else django_app
    return app(environ, respond)


with make_server("127.0.0.1", 0, shop) as server:
    print("port", server.server_port, flush=True)
    server.serve_forever()
