"""Streams with every kind of state that a copy must keep, and a description of that state which all server versions share."""

from support.backlog import ask_store, pipeline

BATCH_COMMANDS = 500
FAR_FUTURE_MS = 4 * 10 ** 12
HIGHEST_ID = "%d-%d" % (2 ** 64 - 1, 2 ** 64 - 1)
WIDE_ENTRY = [word for number in range(5_000) for word in ("field%d" % number, number)]  # No script can pass so many words.


def worked_stream(key: str, count: int, text: str = "x") -> list:
    """Returns commands that leave two groups with pending entries, some of which have been deleted or trimmed."""
    ids = ["%d-1" % number for number in range(1, count + 1)]
    return [*(("XADD", key, each, "job", each, "text", text) for each in ids),
            ("XGROUP", "CREATE", key, "workers", 0),
            ("XREADGROUP", "GROUP", "workers", "one", "COUNT", count - 2, "NOACK", "STREAMS", key, ">"),
            ("XGROUP", "CREATE", key, "idle", "$"), ("XGROUP", "CREATE", key, "mail", 0),
            ("XREADGROUP", "GROUP", "mail", "", "COUNT", count // 2, "NOACK", "STREAMS", key, ">"),
            ("XGROUP", "CREATECONSUMER", key, "workers", "unemployed"),
            # Each server takes the time of a read from its own clock, so claims create the pending entries, with fixed times.
            # The times ascend, because Redis 8 walks past all entries with a later time for each entry that it claims.
            ("XCLAIM", key, "mail", "", 0, *ids[:count // 2], "TIME", 0, "FORCE", "JUSTID"),
            *(("XCLAIM", key, "workers", "two" if at % 3 else "one", 0, *ids[at:count - 2:7],
               "TIME", 10 ** 12 - at, "RETRYCOUNT", at, "FORCE", "JUSTID")
              for at in reversed(range(7))),
            ("XACK", key, "workers", ids[1]),
            ("XDEL", key, ids[4], ids[-1]), ("XTRIM", key, "MINID", ids[3]), ("PEXPIREAT", key, FAR_FUTURE_MS)]


def send_in_batches(client, commands: list):
    for first in range(0, len(commands), BATCH_COMMANDS):
        pipeline(client, commands[first:first + BATCH_COMMANDS])


def fill_streams(client):
    """Each stream has another hash tag, so that a ring of several ranges has some in each."""
    commands = [*worked_stream("small", 10), *worked_stream("large", 6_000, "x" * 300),
                *worked_stream("drained", 10), ("XTRIM", "drained", "MAXLEN", 0),
                ("XADD", "empty", "MAXLEN", 0, "7-7", "a", "b"), ("XGROUP", "CREATE", "unused", "workers", 0, "MKSTREAM"),
                ("XADD", "ended", HIGHEST_ID, "", b"\0\r\n\xff"), ("XADD", "huge", "1-1", "text", "x" * (2 << 20)),
                ("XADD", "wide", "1-1", *WIDE_ENTRY), ("XADD", "wide", "2-1", "a", "b"), ("XADD", "wide", "3-1", *WIDE_ENTRY)]
    send_in_batches(client, commands)


def _picked(words: list, *names: str) -> list:
    values = dict(zip(words[::2], words[1::2]))
    return [values[name.encode()] for name in names]


def stream_states(*nodes) -> dict:
    """Describes each stream of the nodes' servers. It leaves out the idle times of consumers, which each server keeps itself."""
    states = {}
    for node in nodes:
        for key in ask_store(node, ("SCAN", 0, "TYPE", "stream", "COUNT", 10_000))[1]:
            *stream, groups = _picked(ask_store(node, ("XINFO", "STREAM", key, "FULL", "COUNT", 0)), "last-generated-id",
                                      "max-deleted-entry-id", "entries-added", "entries", "groups")
            for words in groups:
                *group, consumers = _picked(words, "name", "last-delivered-id", "entries-read", "pending", "consumers")
                stream += [group, [_picked(consumer, "name", "pending") for consumer in consumers]]
            states[key.decode()] = [ask_store(node, ("PEXPIRETIME", key)), *stream]
    return states


def differing_streams(expected: dict, *nodes) -> list:
    """Returns the names of the streams that differ, because the states are too long for an assertion's message."""
    found = stream_states(*nodes)
    return [key for key in sorted({*expected, *found}) if expected.get(key) != found.get(key)]
