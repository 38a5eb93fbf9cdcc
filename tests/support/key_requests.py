"""Random requests for the key and bit commands of the stores."""

import random

from support.redis import request

KEYS = ("a", "b", "c", "d")
POSITIONS = (0, 1, 2, 3, 7, 8, 9, 17, 23, 24, 1000, -1, -2, -3, -9, -24, -1000, 2 ** 40, -2 ** 40)
MISTAKES = ["SETBIT a -1 1", "SETBIT a 4294967296 1", "SETBIT a x 1", "SETBIT a 1 2", "GETBIT a -1", "GETBIT a", "BITCOUNT a 0",
            "BITCOUNT a x 1", "BITCOUNT a 0 1 WORD", "BITCOUNT a 0 1 BIT x", "BITPOS a 2", "BITPOS a x", "BITPOS a 1 x",
            "BITPOS a 1 0 1 WORD", "BITOP NOT b a a", "BITOP SOME b a", "COPY a b NEW", "COPY a b DB", "COPY a b DB x",
            "COPY a b DB 99", "COPY a a", "RENAME none b", "RENAMENX none none", "KEYS"]


def random_request(chosen: random.Random) -> list:
    key, other = chosen.choice(KEYS), chosen.choice(KEYS)
    first, last, bit = chosen.choice(POSITIONS), chosen.choice(POSITIONS), chosen.randrange(2)
    bit_range = [first, last, chosen.choice(("BIT", "byte"))]
    return chosen.choice([
        ["SET", key, bytes(chosen.choices(b"\x00\xff\xff\x10\xa5", k=chosen.randrange(5)))], ["DEL", key], ["GET", key],
        ["PEXPIREAT", key, 4_000_000_000_000 + chosen.randrange(2000)], ["PEXPIRETIME", key],
        ["RENAME", key, other], ["RENAMENX", key, other], ["COPY", key, other, *chosen.choice(([], ["REPLACE"], ["DB", 0]))],
        ["SETBIT", key, chosen.randrange(40), bit], ["GETBIT", key, chosen.randrange(48)],
        ["BITCOUNT", key, *bit_range[:chosen.choice((0, 2, 3))]], ["BITPOS", key, bit, *bit_range[:chosen.randrange(4)]],
        ["BITOP", chosen.choice(("AND", "or", "XOR")), key, *chosen.choices(KEYS, k=chosen.randrange(1, 4))],
        ["BITOP", "NOT", key, other],
        ["KEYS", key]])


def replies_to(client, requests) -> list:
    client.send(b"".join(request(*words) for words in requests))
    return [client.receive_reply() for _ in requests]
