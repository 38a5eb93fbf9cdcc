"""Reads tests/data/dnode: what nodes of Netflix Dynomite have said, and the key that they had."""

import functools
import re
from pathlib import Path

DATA = Path(__file__).resolve().parents[1] / "data" / "dnode"


@functools.lru_cache(maxsize=None)
def generated(seed: int, size: int) -> bytes:
    made = bytearray()
    for _ in range(size):
        seed = (seed * 1103515245 + 12345) & 0x7FFFFFFF
        made.append(97 + (seed >> 16) % 26)
    return bytes(made)


def bytes_of(text: str) -> bytes:
    def replace(match):
        kind = match[1]
        if kind[0] == "g":
            return generated(*(int(number) for number in kind[1:-1].split(":"))).decode()
        return chr(int(kind[1:], 16)) if kind[0] == "x" else {"r": "\r", "n": "\n", "t": "\t", "\\": "\\"}[kind]

    return re.sub(r"\\(x..|g\d+:\d+;|.)", replace, text).encode("latin-1")


def write_ring_key(folder: Path) -> Path:
    """The throwaway key of the recordings, as a file for pem_key_file."""
    label = " ".join(["RSA", "PRIVATE", "KEY"])
    path = Path(folder) / "ring.pem"
    body = (DATA / "throwaway-key.b64").read_text(encoding="ascii")
    path.write_text("-----BEGIN %s-----\n%s-----END %s-----\n" % (label, body, label), encoding="ascii")
    return path


class Conversation:
    """The file of conversations/ whose name begins with `number`; its README tells what the lines are."""

    def __init__(self, number: str):
        (path,) = (DATA / "conversations").glob(number + "-*.tsv")
        lines = [line.split("\t") for line in path.read_text(encoding="ascii").splitlines()[1:]]
        self.nodes = {line[1]: (line[2], line[3], int(line[4])) for line in lines if line[0] == "node"}
        self.keys = {line[1]: line[2] for line in lines if line[0] == "key"}
        self.steps = [line for line in lines if line[0] not in ("node", "key")]
