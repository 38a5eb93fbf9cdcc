"""Digests that tell proxies apart, and the warnings about changes that move keys. No test here needs a running backend."""

import hashlib
import json
import re

import pytest

from support.admin_port import AdminPort
from support.kvferry import ROOT, pool, run
from support.ports import free_port
from support.process import wait_for

# Nothing listens on these ports of the loopback network.
A, B, C, D = ("127.77.1.%d:11311" % number for number in range(1, 5))
NAMED = [A + " a", B + " b", C + " c"]
STAYING = re.compile(r"and ([\d.]+) % leave a server that stays")


def yaml_pool(servers, keys: str = "hash: xxh3", name: str = "main") -> str:
    return "%s: {protocol: memcache, listen: '127.0.0.1:22121', %s, servers: %s}\n" % (name, keys, json.dumps(servers))


def redis_pool(keys: str) -> str:
    return "main: {listen: '127.0.0.1:22121', %s}\n" % keys


def mcrouter_pool(servers) -> str:
    return json.dumps({"pools": {"main": {"servers": servers}}, "route": "PoolRoute|main"})


def mcrouter_hash_route(servers) -> str:
    return json.dumps({"pools": {address: {"servers": [address]} for address in servers},
                       "route": {"type": "HashRoute", "children": ["PoolRoute|" + address for address in servers]}})


def lua_pool(servers, route: str = 'route_direct{ child = "main" }') -> str:
    return "pools{ main = { backends = { %s } } }\nroutes{ default = %s }\n" % (", ".join('"%s"' % one for one in servers), route)


def check(folder, old: str, new: str, *options):
    files = []
    for name, text in (("old", old), ("new", new)):
        files.append(folder / (name + (".json" if text.startswith("{") else ".lua" if text.startswith("pools{") else ".yml")))
        files[-1].write_text(text)
    return run("check", *options, "--against", *files)


GROUPS = "protocol: redis, hash: xxh3, groups: [{name: a, servers: [%s]}, {name: b, servers: [%s]}]"
SENTINEL = "protocol: redis_sentinel, hash: %s, sentinels: ['" + D + "'], masters: [a, b]"
DNS = "protocol: redis, cache: true, hash: %s, servers: ['dns+cache.test:7000']"
HARMFUL = {
    "hash": (yaml_pool(NAMED), yaml_pool(NAMED, "hash: murmur"), 67),
    "added server": (yaml_pool(NAMED), yaml_pool([*NAMED, D + " d"]), 25),
    "unnamed replacement": (yaml_pool([A, B, C]), yaml_pool([A, B, D]), 22),
    "exchanged addresses": (yaml_pool(NAMED[:2]), yaml_pool([B + " a", A + " b"]), 100),
    "hash tag": (yaml_pool(NAMED), yaml_pool(NAMED, "hash: xxh3, hash_tag: '{}'"), 67),
    "renamed pool": (yaml_pool(NAMED), yaml_pool(NAMED, "hash: murmur", "other"), 67),
    "groups": (redis_pool(GROUPS % (A, B)), redis_pool(GROUPS % (B, A)), 100),
    "sentinel": (redis_pool(SENTINEL % "xxh3"), redis_pool(SENTINEL % "murmur"), 50),
    "dns": (redis_pool(DNS % "xxh3"), redis_pool(DNS % "murmur"), 67),
    "mcrouter": (mcrouter_pool([A, B]), mcrouter_pool([B, A]), 100),
    "hash route": (mcrouter_hash_route([A, B]), mcrouter_hash_route([A, B, C]), 33),
    "lua": (lua_pool([A, B]), lua_pool([A, B, C]), 33),
    "from mcrouter to lua": (mcrouter_pool([A, B]), lua_pool([A, B]), 50),
}
HARMLESS = {
    "timeout and order": (yaml_pool(NAMED), "# A comment.\n" + yaml_pool(NAMED[::-1], "hash: xxh3, timeout: 3s"), 0),
    "named replacement": (yaml_pool(NAMED), yaml_pool([*NAMED[:2], D + " c"]), 33),
    "removed server": (yaml_pool(NAMED), yaml_pool(NAMED[:2]), 33),
    "one server": (yaml_pool([A]), yaml_pool([A + " a"], "hash: murmur"), 0),
    "promoted replica": (redis_pool(GROUPS % (A + ", " + C, B)), redis_pool(GROUPS % (C + ", " + D, B)), 0),
    "first replicas": (yaml_pool(NAMED[:2]), redis_pool(GROUPS % (A + ", " + C, B + ", " + D)), 0),
    "mcrouter": (mcrouter_pool([A, B]), mcrouter_pool([A, C]), 50),
    "lua": (lua_pool([A, B]), lua_pool([A, C]), 50),
}


@pytest.mark.parametrize("change", HARMFUL)
def test_a_strict_check_fails_if_keys_leave_a_server_that_stays(tmp_path, change):
    old, new, percent = HARMFUL[change]
    done = check(tmp_path, old, new)
    assert done.returncode == 0 and "warning: pool" in done.stdout, done.stdout + done.stderr
    assert float(STAYING.search(done.stdout)[1]) == pytest.approx(percent, abs=8)
    strict = check(tmp_path, old, new, "--strict", "--json")
    assert strict.returncode == 1
    assert [each["code"] for each in json.loads(strict.stdout) if each["severity"] == "error"] == ["W80"]


@pytest.mark.parametrize("change", HARMLESS)
def test_a_strict_check_passes_if_no_key_leaves_a_server_that_stays(tmp_path, change):
    old, new, percent = HARMLESS[change]
    done = check(tmp_path, old, new, "--strict")
    assert done.returncode == 0 and "warning" not in done.stdout, done.stdout + done.stderr
    moved = float(re.search(r"main': ([\d.]+) % of the keys get another server", done.stdout)[1])
    assert moved == pytest.approx(percent, rel=0.2)


def test_a_new_hash_route_is_not_taken_for_the_one_after_it(tmp_path):
    def text(*orders):
        routes = [{"name": order, "listen": "127.0.0.1:%d" % (22200 + len(order)), "default": {"hash": {"children": list(order)}}}
                  for order in orders]
        pools = "".join("%s: {protocol: memcache, servers: ['%s']}\n" % pair for pair in zip("abc", (A, B, C)))
        return "kvferry: {routes: %s}\n" % json.dumps(routes) + pools

    done = check(tmp_path, text("abc"), text("ba", "abc"), "--strict")
    assert done.returncode == 0 and "pool 'hash:1': it is new" in done.stdout, done.stdout + done.stderr


def test_a_check_fails_if_it_cannot_read_the_old_file(tmp_path):
    (tmp_path / "new.yml").write_text(yaml_pool(NAMED))
    for old in ("absent.yml", "absent.lua"):
        done = run("check", "--against", tmp_path / old, tmp_path / "new.yml")
        assert done.returncode == 1 and old in done.stderr and done.stdout == ""


@pytest.mark.parametrize("keys", ["hash: xxh3", "distribution: modula", "distribution: rendezvous", "distribution: jump",
                                  "ketama_naming: libmemcached"])
def test_a_converted_file_keeps_its_keys_and_lets_a_server_be_replaced(tmp_path, keys):
    old = yaml_pool([A, "127.77.1.2:11211", "/run/cache.sock", "[::1]:11311", C + " c"], keys)
    (tmp_path / "given.yml").write_text(old)
    new = run("config", "convert", "-c", tmp_path / "given.yml").stdout
    assert ": 0 % of the keys" in check(tmp_path, old, new).stdout
    new = re.sub(r"(?m)^#.*\n", "", new)
    replaced = check(tmp_path, new, new.replace(A, D, 1), "--strict")
    assert replaced.returncode == 0 and "but none leaves" in replaced.stdout, replaced.stdout
    assert "is read as the name" not in replaced.stderr


def test_the_file_for_flags_lets_a_server_be_replaced(tmp_path):
    new = run("config", "convert", "--backend", A, B + ":2", "memcached://" + C).stdout
    assert ": 0 % of the keys" in check(tmp_path, yaml_pool([A, B + ":2", C]), new).stdout
    assert "but none leaves" in check(tmp_path, new, new.replace(A, D, 1)).stdout


def test_the_examples_name_their_servers():
    for file in (ROOT / "examples").glob("*.yml"):
        if file.name not in ("ring-etcd.yml", "redis_cluster.yml", "redis_dns.yml"):
            shown = run("config", "show", "-c", file)
            for entries in re.findall(r"(?m)^  servers:\n((?:    - .*\n)+)", shown.stdout):
                assert all(len(line.split()) == 3 for line in entries.splitlines()), file


class Proxy:
    """A proxy whose admin port stays the same over its reloads."""

    def __init__(self, kvferry, pools: str, process: str = ""):
        self.admin = AdminPort()
        self.server = kvferry(self._text(pools, process))

    def _text(self, pools: str, process: str) -> str:
        return pools + "kvferry:\n" + self.admin.settings + process

    def reload(self, pools: str, process: str = "") -> str:
        """Returns the warnings of `kvferry reload`."""
        self.server.write(self._text(pools, process))
        done = run("reload", self.server.process.child.pid, seconds=90)
        assert done.returncode == 0, done.stderr
        return done.stderr

    def digests(self):
        """Returns the configuration's digest and those of the pools, on which both reports must agree."""
        metrics, stats = self.admin.request("metrics")[2], self.admin.json("stats.json")
        pools = dict(re.findall(r'(?m)^kvferry_pool_placement_info\{pool="(.*)",digest="(\w{16})"\} 1$', metrics))
        assert pools == {each["pool"]: each["digest"] for each in stats.get("placements", [])}
        assert 'kvferry_config_info{digest="%s"} 1' % stats["process"]["config_digest"] in metrics
        return stats["process"]["config_digest"], pools


def test_a_reload_warns_only_if_keys_leave_a_server_that_stays(kvferry):
    proxy = Proxy(kvferry, pool("main", NAMED, hash="murmur"))
    replaced = [*NAMED[:2], D + " c"]
    assert proxy.reload(pool("main", replaced, hash="murmur", timeout="3s")) == ""
    assert "W80" not in proxy.server.log()

    share = STAYING.search(proxy.reload(pool("main", replaced)))
    assert 55 < float(share[1]) < 80
    proxy.server.wait_log(r"warning.*pool 'main'.*" + share[0])
    assert proxy.reload(pool("main", replaced)) == ""

    proxy.server.write(proxy.server.file.read_text().replace(D + " c", D + " d"))
    status, _, body = proxy.admin.request("reload", "POST")
    assert status == 200 and body.startswith("reloaded\nwarning: pool 'main'")


@pytest.mark.parametrize("distribution", ["ketama", "rendezvous"])
def test_one_server_among_a_thousand_makes_a_difference(tmp_path, distribution):
    servers = ["127.77.%d.%d:11311 s%d" % (number // 250, 1 + number % 250, number) for number in range(1000)]
    keys = "hash: xxh3, distribution: " + distribution
    for first, status in (("127.77.9.1:11311 s0", 0), ("127.77.0.1:11311 t0", 1)):
        assert check(tmp_path, yaml_pool(servers, keys), yaml_pool([*servers[1:], first], keys), "--strict").returncode == status


def test_the_digests_follow_the_configuration_and_the_placement(kvferry):
    proxy = Proxy(kvferry, pool("main", NAMED, hash="murmur"))
    configuration, pools = proxy.digests()
    assert Proxy(kvferry, pool("main", NAMED[::-1], hash="murmur", timeout="3s")).digests()[1] == pools
    proxy.reload("# A comment.\n" + pool("main", NAMED, hash="murmur"))
    assert proxy.digests() == (configuration, pools)
    proxy.reload(pool("main", NAMED, hash="murmur", timeout="3s"))
    assert proxy.digests()[0] != configuration and proxy.digests()[1] == pools
    proxy.reload(pool("main", NAMED))
    assert proxy.digests()[1]["main"] != pools["main"]


def test_an_ejection_leaves_the_digests_alone(kvferry, memcached):
    failing = memcached()
    servers = [memcached().address + " a", failing.address + " b"]
    proxy = Proxy(kvferry, pool("main", servers, on_down="rehash", check_interval="50ms"))
    before = proxy.digests()
    failing.kill()
    proxy.admin.wait_state("b", "ejected")
    proxy.reload(proxy.server.file.read_text().partition("kvferry:\n")[0])
    assert proxy.digests() == before


def test_a_group_has_the_placement_of_its_primary(kvferry, redis_server):
    one, other = redis_server().address, redis_server().address
    proxy = Proxy(kvferry, pool("fixed", [one + " a", other + " b"], protocol="redis", hash="xxh3")
                  + "groups: {listen: '127.0.0.1:%d', %s}\n" % (free_port(), GROUPS % (one, other)))
    wait_for(lambda: len(proxy.admin.json("stats.json")["placements"]) == 2, 30, "the groups have primaries")
    assert len(set(proxy.digests()[1].values())) == 1


def test_no_secret_of_a_file_changes_the_digest(kvferry):
    def files(secret: str):
        hashed = hashlib.sha256(secret.encode()).hexdigest()
        return (pool("main", NAMED, protocol="redis", server_auth=secret,
                     server_credentials="[{match: a, password: %s}]" % secret),
                "  users: ['user default off', 'user app on >%s ~* +@all', 'user ops on #%s ~* +@all']\n" % (secret, hashed))

    proxy = Proxy(kvferry, *files("first-secret"))
    before = proxy.digests()
    proxy.reload(*files("other"))
    assert proxy.digests() == before


def test_scripts_have_digests_without_their_secrets_and_warn(kvferry, tmp_path):
    script = tmp_path / "routes.lua"
    lua = "  lua: { file: routelib, arg: %s, listen: 127.0.0.1:0 }\n" % script

    def text(secret="first", servers=(A, B), ttl=60):
        return ('local part = "%s" -- It was %s.\n' % (secret, secret)
                + 'pools{ data = { protocol = "redis", backends = { "%s" },\n' % D
                + '  backend_options = { password = part .. "x" } } }\n'
                + lua_pool(servers, route='route_ttl{ child = "main", ttl = %d }' % ttl))

    def reload(**changes):
        script.write_text(text(**changes))
        return proxy.reload(twin, lua)

    twin = pool("twin", [A, B], hash="xxh3", distribution="jump")
    script.write_text(text())
    proxy = Proxy(kvferry, twin, lua)
    configuration, pools = proxy.digests()
    assert set(pools) == {"twin", "lua:main", "lua:data"} and pools["lua:main"] == pools["twin"]
    assert reload(secret="another") == "" and proxy.digests() == (configuration, pools)
    assert reload(ttl=61) == "" and proxy.digests()[0] != configuration and proxy.digests()[1] == pools
    assert "pool 'lua:main': 100 % of the keys" in reload(servers=(B, A))
    assert proxy.digests()[0] != configuration and proxy.digests()[1]["lua:main"] != pools["lua:main"]
    assert reload(servers=(B, A)) == ""
