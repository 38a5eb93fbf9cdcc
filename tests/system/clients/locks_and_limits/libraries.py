"""The lock of redis-py, and Flask-Limiter."""

import sys

import flask
import flask_limiter
import redis


class Libraries:
    def connect(self, host, port):
        self.redis = redis.Redis(host, int(port))
        self.locks = {}
        app = flask.Flask(__name__)
        app.testing = True
        self.limiter = flask_limiter.Limiter(lambda: flask.request.args["user"], app=app, storage_uri=f"redis://{host}:{port}")

        @app.route("/")
        @self.limiter.limit("3 per hour")
        def page():
            return "admitted"

        self.browser = app.test_client()
        return self.redis.ping()

    def redis_py_acquire(self, name, seconds, **options):
        self.locks[name] = self.redis.lock(name, timeout=int(seconds))
        return self.locks[name].acquire(**options)

    def redis_py_try(self, name, seconds):
        return self.redis_py_acquire(name, seconds, blocking=False)

    def redis_py_extend(self, name, seconds):
        return self.locks[name].extend(int(seconds))

    def redis_py_release(self, name):
        self.locks[name].release()
        return True

    def flask_limiter_hit(self, name):
        return {200: True, 429: False}[self.browser.get("/", query_string={"user": name}).status_code]


def main():
    libraries = Libraries()
    for action, *arguments in map(str.split, sys.stdin):
        try:
            answer = getattr(libraries, action)(*arguments)
        except redis.exceptions.LockNotOwnedError:
            answer = False
        print("true" if answer else "false", flush=True)


main()
