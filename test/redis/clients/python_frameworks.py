"""Tries Flask-Session, the rate limiter limits, and the job queues RQ and Celery."""

import sys
from unittest import TestCase

import celery
import flask
import flask_session
import limits
import redis
import rq

url = sys.argv[1]
db = redis.Redis.from_url(url)


def refused(text):
    return TestCase().assertRaisesRegex(Exception, text)


app = flask.Flask(__name__)
app.config.update(SESSION_TYPE="redis", SESSION_REDIS=db)
flask_session.Session(app)


@app.get("/")
def visit():
    flask.session["visits"] = flask.session.get("visits", 0) + 1
    return str(flask.session["visits"])


browser = app.test_client()
assert [browser.get("/").text for _ in range(2)] == ["1", "2"]
assert db.ttl(db.keys("session:*")[0]) > 0

with refused("EVALSHA is not supported"):
    limits.strategies.FixedWindowRateLimiter(limits.storage.storage_from_string(url)).hit(limits.parse("3/hour"), "ann")

with refused("RPUSH is not supported"):
    rq.Queue(connection=db).enqueue(print, "hello")

with refused("LLEN is not supported"):
    celery.Celery(broker=url).send_task("greet", retry=False)
