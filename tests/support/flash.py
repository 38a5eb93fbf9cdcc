"""Values for tests of the flash tier, and waits for their move."""

import random

from support.process import wait_for
from support.wire import Wire, storage, value_reply

SECONDS = 60
# With test hooks, no read takes the shortcut through the kernel's page cache.
FROM_DISK = {"KVFERRY_TEST_HOOKS": "1"}


def suboptions(path, size: str = "64m", more: str = "") -> str:
    """The argument of -o for a flash tier to which values move at once, and from which none returns."""
    tuning = "ext_page_size=2,ext_wbuf_size=1,ext_item_age=0,ext_recache_rate=0,ext_max_sleep=20000"
    return "ext_path=%s:%s,%s%s" % (path, size, tuning, more)


def mapping(path, **keys) -> str:
    """The same as the value of the key `flash`."""
    keys = {"path": path, "size": "32mb", "page_size": "2mb", "write_buffer_size": "1mb", "item_age": "0s",
            "recache_rate": 0, **keys}
    return "{%s}" % ", ".join("%s: %s" % pair for pair in keys.items())


def value_for(key: str, size: int = 20000) -> bytes:
    return random.Random(key).randbytes(size // 2).hex().encode()


def stats(port: int, what: str = "") -> dict:
    with Wire(port, seconds=SECONDS) as client:
        client.send(("stats " + what).strip().encode() + b"\r\n")
        pairs = (line.decode().rstrip().split(" ", 2)[1:] for line in iter(client.receive_line, b"END\r\n"))
        return {name: int(value) if value.isdigit() else value for name, value in pairs}


def wait_moved(port: int):
    """Returns when every value of the store that is large enough is on flash."""
    wait_for(lambda: "items:3:number" not in stats(port, "items"), SECONDS, "all values have moved to flash")


def put(port: int, keys, size: int = 20000):
    with Wire(port, seconds=SECONDS) as client:
        for key in keys:
            client.send(storage("set", key, value_for(key, size), tail="noreply"))
        client.expect_in_step()


def put_on_flash(port: int, keys, size: int = 20000):
    put(port, keys, size)
    wait_moved(port)


def hits(keys, size: int = 20000) -> bytes:
    return b"".join(value_reply(key, value_for(key, size)) for key in keys) + b"END\r\n"


def get(keys) -> bytes:
    return ("get %s\r\n" % " ".join(keys)).encode()


def expect_all(port: int, keys, size: int = 20000):
    with Wire(port, seconds=SECONDS) as client:
        for begin in range(0, len(keys), 50):
            client.ask(get(keys[begin:begin + 50]), hits(keys[begin:begin + 50], size))


def names(prefix: str, count: int) -> list:
    return ["%s%d" % (prefix, number) for number in range(count)]
