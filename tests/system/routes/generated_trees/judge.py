"""What the judges of both protocols share."""

import collections

from generated_trees.network import Failure
from generated_trees.refusals import EVERYDAY, EVERYDAY_ON_BRIDGES
from generated_trees.trees import TTL_LIMIT, Node

CLOCK_SECONDS = 150  # Two TTLs that differ by less are the same.


def is_same_ttl(wanted: float, got: float, tree: Node) -> bool:
    """Compares two TTLs in seconds, of which -1 is none. A route may have limited `got`."""
    is_limited = tree.limits_ttls and (wanted == -1 or wanted > TTL_LIMIT) and abs(got - TTL_LIMIT) < CLOCK_SECONDS
    return is_limited or (wanted == got if min(wanted, got) < 0 else abs(wanted - got) < CLOCK_SECONDS)


class Judge:
    """Compares the replies of one run with those of the reference server. `counts` has its requests and refusals."""

    def __init__(self, tree: Node, counts: collections.Counter):
        self._tree, self._counts = tree, counts

    def _note_refusal(self, refuser: str, name: str, is_plain: bool, reply):
        self._counts["refused by " + refuser] += 1
        if refuser == "rate limit" and self._tree.is_throttled:
            return
        everyday = EVERYDAY_ON_BRIDGES if self._tree.has("bridge") else EVERYDAY
        if refuser == "rate limit" or (is_plain and name in everyday and not (name == "eval" and self._tree.refuses_scripts)):
            raise Failure("an everyday command is refused", "%s gets %r" % (name, reply))

    @staticmethod
    def _differ(request, wanted, got) -> Failure:
        return Failure("the reply to %s differs" % show(request).split()[0].rstrip(";"),
                       "%s\n  one server: %.700r\n  the routes: %.700r" % (show(request), wanted, got))


def show(request) -> str:
    """Returns a request of either protocol as one short line."""
    if isinstance(request, str):
        return request.replace("\r\n", " / ")[:100]
    if isinstance(request, tuple):
        return " ".join(word if word.isprintable() and " " not in word else ascii(word) for word in request)
    return "MULTI; %s; %s" % ("; ".join(map(show, request.commands)), request.end)
