"""Files and command lines of release 0.3.0 place their keys as that release did, and the examples suit a new pool."""

import re
from pathlib import Path

import pytest
import yaml

from support.kvferry import pool, run

ROOT = Path(__file__).resolve().parents[3]
KEYS = [form % (number * 7919) for number in range(12) for form in ("user:%d", "%d:cart", "{user:%d}:orders")]
SERVERS = "servers: [127.0.0.1:6379:1, 127.0.0.1:6380:1]"
# Each digit is the index of a key's server, as `kvferry explain` of that release printed it.
FILES = {
    "protocol: memcache, " + SERVERS: "010111110101001001101111101111011010",
    "protocol: redis, " + SERVERS: "010111110101001001101111101111011010",
    "protocol: redis, hash_tag: '{}', " + SERVERS: "010111111101000000101111101111010010",
    "redis: true, hash: murmur, hash_tag: '{}', " + SERVERS: "101111000101111000101101111101000000",
    "protocol: memcache, hash: xxh3, distribution: rendezvous, " + SERVERS: "001100100101100111011000010001100110",
    "protocol: memcache, servers: ['a.test:11211:1 memcached-0', 'b.test:11211:1 memcached-1']":
        "000100001001100110010100100111011101",
}
MEMCACHED_FLAGS = "111100111011111100000101001001101100"
REDIS_FLAGS = "111101111010111101000101000000101101"


def placement(tmp_path, text: str) -> str:
    (tmp_path / "pool.yml").write_text(text)
    done = run("explain", "-c", tmp_path / "pool.yml", "--tsv", *KEYS)
    assert done.returncode == 0, done.stderr
    return "".join(line.split("\t")[3] for line in done.stdout.splitlines())


@pytest.mark.parametrize("keys", FILES)
def test_a_file_keeps_its_placement(tmp_path, keys):
    assert placement(tmp_path, "main: {listen: 127.0.0.1:22121, %s}\n" % keys) == FILES[keys]


def test_memcached_backends_keep_their_placement(tmp_path):
    text = run("config", "convert", "--backend", "127.0.0.1:6379", "127.0.0.1:6380").stdout
    assert placement(tmp_path, text) == MEMCACHED_FLAGS


def test_redis_backends_keep_their_placement(tmp_path, redis_server):
    one, other = redis_server().address, redis_server().address
    text = run("config", "convert", "--backend", "redis://" + one, "redis://" + other).stdout
    assert placement(tmp_path, text.replace(one, "127.0.0.1:6379").replace(other, "127.0.0.1:6380")) == REDIS_FLAGS


def examples():
    """Returns the YAML of the examples, the packaged files and the manual's pages about pools."""
    texts = {file.name: file.read_text() for file in (ROOT / "examples").glob("*.yml")}
    del texts["nutcracker.yml"], texts["ring-etcd.yml"]  # These have the keys of twemproxy and of a ring.
    for page in ("proxy", "routes", "security", "lua"):
        for number, block in enumerate(re.findall(r"```yaml\n(.*?)```", (ROOT / "docs" / (page + ".md")).read_text(), re.S)):
            texts["%s.md:%d" % (page, number)] = block
    packaging = ROOT / "packaging"
    texts["service"] = re.sub(r"(?m)^# ", "", re.search(r"# cache:.*", (packaging / "service/kvferry.yml").read_text(), re.S)[0])
    texts["sidecar"] = next(yaml.safe_load_all((packaging / "kubernetes/sidecar.yaml").read_text()))["data"]["kvferry.yml"]
    texts["man"] = re.search(r"\.EX\n(.*?)\.EE", (packaging / "man/kvferry.yml.5").read_text(), re.S)[1].replace("\\-", "-")
    return texts


@pytest.mark.parametrize("name", examples())
def test_an_example_has_a_good_hash_and_tags_and_health_checks(name):
    pools = [keys for keys in yaml.load(examples()[name], yaml.BaseLoader).values() if isinstance(keys, dict)]
    for keys in pools:
        protocol = "redis" if keys.get("redis") == "true" else keys.get("protocol", "memcache")
        if protocol == "redis_cluster" or not {"servers", "masters", "groups"} & set(keys):
            continue
        assert keys.get("hash") in ("murmur", "xxh3")
        assert protocol == "memcache" or keys.get("hash_tag") == "{}"
        assert "check_interval" in keys or "servers" not in keys, "only pools with replicas are checked by default"


@pytest.mark.parametrize("has_tags", [False, True])
def test_crossslot_names_hash_tag_where_that_would_help(kvferry, redis_server, redis_wire, has_tags):
    tags = {"hash_tag": '"{}"'} if has_tags else {}
    ports = [redis_server().port for _ in range(2)]
    client = redis_wire(kvferry(pool("main", ports, protocol="redis", hash="murmur", **tags)).port())

    def errors(first, second):
        replies = []
        for number in range(40):
            one, other = first % number, second % number
            for words in (("SUNION", one, other), ("WATCH", one, other), ("UNWATCH",),
                          ("MULTI",), ("GET", one), ("GET", other), ("DISCARD",)):
                replies.append((words[0], client.command(*words)))
        return {(name, b"hash_tag" in reply) for name, reply in replies if reply.startswith(b"-CROSSSLOT ")}

    commands = ("SUNION", "WATCH", "GET")
    assert errors("{user:%d}:cart", "{user:%d}:orders") == (set() if has_tags else {(name, True) for name in commands})
    assert errors("cart:%d", "orders:%d") == {(name, False) for name in commands}
