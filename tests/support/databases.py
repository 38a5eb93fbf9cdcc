"""Fills and reads all numbered databases of a server."""

from support.durable import pipeline


def contents(client, databases=range(16)) -> dict:
    """Returns the keys and values of each database that has any, after it has compared all ways to list them."""
    found = {}
    for database in databases:
        assert client.value("SELECT", database) == b"OK"
        keys, scanned, cursor = sorted(client.value("KEYS", "*")), set(), None
        while cursor != b"0":
            cursor, page = client.value("SCAN", cursor or 0, "COUNT", 100)
            scanned.update(page)
        assert sorted(scanned) == keys and client.value("DBSIZE") == len(keys)
        assert client.value("RANDOMKEY") in (keys or [None])
        if keys:
            found[database] = dict(zip(keys, pipeline(client, [("GET", key) for key in keys])))
    assert client.value("SELECT", 0) == b"OK"
    return found


def fill(client, wanted: dict):
    requests = [words for database, keys in wanted.items()
                for words in [("SELECT", database), *(("SET", *pair) for pair in keys.items())]]
    assert set(pipeline(client, [*requests, ("SELECT", 0)])) == {b"OK"}
