"""An OpenTelemetry collector on loopback that checks each OTLP/HTTP request and keeps its spans."""

import json
import re
from dataclasses import dataclass, field

from support.fake_backend import FakeBackend
from support.process import wait_for

SPAN_FIELDS = {"traceId", "spanId", "parentSpanId", "name", "kind", "startTimeUnixNano", "endTimeUnixNano",
               "attributes", "status"}
ACCEPTED = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}"
SECONDS = 30


@dataclass
class Span:
    trace: str
    id: str
    parent: str
    name: str
    kind: int
    start: int
    end: int
    attributes: dict
    resource: dict
    is_error: bool
    children: list = field(default_factory=list)

    def shape(self):
        """The span's name, or its name and the shapes of its children, sorted by their text."""
        return (self.name, sorted((child.shape() for child in self.children), key=str)) if self.children else self.name

    def named(self, name: str) -> list:
        return [child for child in self.children if child.name == name]


def tree(name: str, *children):
    """The shape of a span with these children, in any order."""
    return name, sorted(children, key=str)


def attributes_of(holder: dict) -> dict:
    return {entry["key"]: entry["value"]["stringValue"] for entry in holder.get("attributes", [])}


def read_span(fields: dict, resource: dict) -> Span:
    assert set(fields) <= SPAN_FIELDS, fields
    span = Span(fields["traceId"], fields["spanId"], fields.get("parentSpanId", ""), fields["name"], fields["kind"],
                int(fields["startTimeUnixNano"]), int(fields["endTimeUnixNano"]), attributes_of(fields), resource,
                fields.get("status") == {"code": 2})
    assert re.fullmatch(r"[0-9a-f]{32} [0-9a-f]{16} ([0-9a-f]{16})?", " ".join((span.trace, span.id, span.parent))), fields
    assert span.start <= span.end, fields
    return span


class Collector:
    """`answer` is what each request gets. With None the collector reads the request and then stays silent."""

    def __init__(self, answer=ACCEPTED):
        self.answer = answer
        self.bodies = []
        self.paths = set()
        self._spans = []
        self._server = FakeBackend(self._serve)
        self.url = "http://127.0.0.1:%d" % self._server.port

    def _serve(self, connection):
        method, path, _ = connection.read_line().split()
        fields = dict(line.rstrip().lower().split(b": ", 1) for line in iter(connection.read_line, b"\r\n"))
        assert method == b"POST" and fields[b"content-type"] == b"application/json"
        body = connection.read(int(fields[b"content-length"]))
        self.paths.add(path.decode())
        self.bodies.append(body)
        for entry in json.loads(body)["resourceSpans"]:
            resource = attributes_of(entry["resource"])
            self._spans += [read_span(span, resource) for scope in entry["scopeSpans"] for span in scope["spans"]]
        if self.answer is None:
            connection.read_line()
        else:
            connection.send(self.answer)

    def spans(self) -> list:
        assert not self._server.failures, self._server.failures
        return list(self._spans)

    def roots(self) -> list:
        """The spans without a parent, with their descendants as far as those have arrived."""
        spans = self.spans()
        by_id = {(span.trace, span.id): span for span in spans}
        assert len(by_id) == len(spans), "a span id is used twice"
        for span in spans:
            span.children = []
        for span in spans:
            if (span.trace, span.parent) in by_id:
                by_id[span.trace, span.parent].children.append(span)
        return [span for span in spans if not span.parent]

    def wait_trace(self, shape) -> Span:
        """Returns the root of the latest trace that has this shape."""
        try:
            return wait_for(lambda: [root for root in self.roots() if root.shape() == shape], SECONDS, "the trace arrives")[-1]
        except AssertionError as error:
            raise AssertionError("wanted %r, found %r" % (shape, [root.shape() for root in self.roots()][-10:])) from error

    def stop(self):
        self._server.stop()
