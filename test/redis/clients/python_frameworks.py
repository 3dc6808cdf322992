"""Tries Flask-Session and the rate limiter limits."""

import sys
from concurrent.futures import ThreadPoolExecutor

import flask
import flask_session
import limits
import redis

url = sys.argv[1]
db = redis.Redis.from_url(url)

app = flask.Flask(__name__)
app.config.update(SESSION_TYPE="redis", SESSION_REDIS=db)
flask_session.Session(app)


@app.get("/")
def visit():
    flask.session["visits"] = flask.session.get("visits", 0) + 1
    return str(flask.session["visits"])


def browse(_):
    browser = app.test_client()
    return [browser.get("/").text for _ in range(2)]


limiters = [limits.strategies.FixedWindowRateLimiter(limits.storage.storage_from_string(node)) for node in sys.argv[1:]]
with ThreadPoolExecutor(6) as pool:
    assert list(pool.map(browse, range(12))) == [["1", "2"]] * 12
    assert sum(pool.map(lambda limiter: limiter.hit(limits.parse("7/hour"), "ann"), limiters * 10)) == 7
assert db.ttl(db.keys("session:*")[0]) > 0
