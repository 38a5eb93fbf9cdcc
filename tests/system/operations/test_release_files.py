"""The tarball, the image and the library's package of tools/package."""

import json
import os
import platform
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from support.certificates import Authority, client_context
from support.commands import call
from support.durable import PATIENCE_SECONDS, durable_pool
from support.kvferry import ROOT, program
from support.ports import free_port
from support.process import IS_SANITIZED, Process, is_listening, wait_for
from support.redis import RedisWire
from support.wire import TlsWire, storage, value_reply

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="chroot needs root")

OLD_GLIBC = ROOT / "build/glibc-2.28/x86_64-conda-linux-gnu/sysroot/lib64"
OWN_GLIBC = platform.libc_ver()[1]
IS_NEWER_THAN_DEBIAN_12 = [int(part) for part in OWN_GLIBC.split(".") if part] > [2, 36]

LUA_ROUTE = """
function mcp_config_pools() return mcp.named_pool("upstream") end
function mcp_config_routes(pool)
    local fgen = mcp.funcgen_new()
    local handle = fgen:new_handle(pool)
    fgen:ready({ f = function(rctx)
        return function(req)
            if req:key() == "math" then
                return string.format("SERVER_ERROR %g %g %.3f\\r\\n", 2 ^ 0.5 * 2 ^ 9.5, math.log(8, 2), math.exp(math.log(5)))
            end
            return rctx:enqueue_and_wait(req, handle)
        end
    end })
    mcp.attach(mcp.CMD_ANY_STORAGE, fgen)
end
"""


@pytest.fixture(scope="module")
def made(tmp_path_factory):
    """Returns the one file that matches a pattern."""
    if IS_SANITIZED or not (program().parent / "CMakeCache.txt").exists():
        pytest.skip("these files are made from a build folder without sanitizers")
    folder = tmp_path_factory.mktemp("release files")
    glibc = ["--glibc", OWN_GLIBC] if IS_NEWER_THAN_DEBIAN_12 else []
    call(ROOT / "tools/package", "--build-dir", program().parent, "--output", folder, "--fast", *glibc)
    return lambda pattern: next(folder.glob(pattern))


@pytest.fixture
def old_glibc() -> Path:
    """Returns the folder with the libraries of the oldest supported glibc."""
    if platform.machine() != "x86_64" or IS_NEWER_THAN_DEBIAN_12:
        pytest.skip("only a build on Debian 12 for x86-64 runs on glibc 2.28")
    if not (OLD_GLIBC / "libc-2.28.so").exists():
        pytest.skip("glibc 2.28 is missing; tools/install_old_glibc.sh installs it with micromamba")
    return OLD_GLIBC


@pytest.fixture
def old_root(old_glibc: Path, made: Callable[[str], Path], tmp_path: Path) -> Path:
    """Returns a root that has only glibc 2.28 and the tarball's program."""
    root = tmp_path / "root"
    shutil.copytree(old_glibc, root / "lib64", symlinks=True)
    call("tar", "-xf", made("*.tar.gz"), "-C", root, "--strip-components=2", "--wildcards", "*/bin/kvferry")
    return root


def count_through_restarts(command, port, log, cleanup) -> list:
    counts = []
    for is_killed in (True, False, False):
        server = Process([shutil.which("chroot", path="/usr/sbin:/usr/bin"), *command], log, env={})
        cleanup.add(server.kill)
        server.wait_listening(port)
        with RedisWire(port, seconds=PATIENCE_SECONDS) as client:
            counts.append(client.value("INCR", "n"))
        if is_killed:
            server.kill()
            wait_for(lambda: not is_listening(port), PATIENCE_SECONDS, "the kernel has closed the listener that io_uring held")
        else:
            assert server.terminate() == 0, server.output()
    return counts


@needs_root
def test_the_tarballs_program_needs_only_glibc(made, tmp_path, cleanup):
    call("tar", "-xf", made("*.tar.gz"), "-C", tmp_path, "--strip-components=1")
    standalone, root, port = tmp_path / "bin/kvferry", tmp_path / "root", free_port()
    assert ".symtab" not in call("readelf", "--sections", standalone)
    assert "ExecStart=/usr/local/bin/kvferry " in (tmp_path / "lib/systemd/system/kvferry.service").read_text()
    libraries = re.findall(r"(/\S+) \(0x", call("ldd", standalone))
    assert all(re.search(r"/(lib(c|m|dl|rt|pthread)\.|ld-linux)", name) for name in libraries), libraries
    root.mkdir()
    call("cp", "--parents", *libraries, root)
    shutil.copy(standalone, root)
    (root / "a.yml").write_text(durable_pool("/data", port=port))
    assert count_through_restarts([root, "/kvferry", "-c", "/a.yml"], port, tmp_path / "log", cleanup) == [1, 2, 3]


@needs_root
def test_the_tarballs_program_keeps_durable_writes_on_the_oldest_glibc(old_root: Path, tmp_path: Path, cleanup: Any) -> None:
    port = free_port()
    (old_root / "a.yml").write_text(durable_pool("/data", port=port))
    assert count_through_restarts([old_root, "/kvferry", "-c", "/a.yml"], port, tmp_path / "log", cleanup) == [1, 2, 3]


@needs_root
def test_tls_lua_and_host_names_work_on_the_oldest_glibc(old_root: Path, tmp_path: Path, cleanup: Any) -> None:
    authority, front, back = Authority(old_root), free_port(), free_port()
    authority.issue("server", names="DNS:localhost,DNS:store.test")
    (old_root / "etc").mkdir()
    (old_root / "etc/hosts").write_text("127.0.0.1 store.test\n")
    (old_root / "etc/nsswitch.conf").write_text("hosts: files\n")
    (old_root / "route.lua").write_text(LUA_ROUTE)
    # glibc resolves the listener's name, and c-ares resolves the backend's.
    tls = {"cert": "/server.crt", "key": "/server.key"}
    (old_root / "a.yml").write_text(json.dumps({
        "kvferry": {"lua": {"file": "/route.lua", "listen": [{"address": f"127.0.0.1:{front}", "tls": tls}]}},
        "upstream": {"protocol": "memcache", "timeout": "20s", "servers": [f"store.test:{back}"],
                     "tls": {"ca": "/ca.crt", "verify": "full"}},
        "data": {"protocol": "store", "durable": "/data", "listen": [{"address": f"store.test:{back}", "tls": tls}]}}))
    # LD_BIND_NOW makes the loader look up every symbol, including those that this test never calls.
    server = Process([shutil.which("chroot", path="/usr/sbin:/usr/bin"), old_root, "/kvferry", "-c", "/a.yml"], tmp_path / "log",
                     env={"LD_BIND_NOW": "1"})
    cleanup.add(server.kill)
    server.wait_listening(front)
    with TlsWire(front, client_context(authority.own), seconds=PATIENCE_SECONDS) as client:
        # The listeners open before the backend's name is resolved.
        wait_for(lambda: client.ask_line(b"get k\r\n") == b"END\r\n", PATIENCE_SECONDS, "the backend has an address")
        client.ask(storage("set", "k", b"value"), b"STORED\r\n")
        client.ask(b"get k\r\n", value_reply("k", b"value") + b"END\r\n")
        client.ask(b"get math\r\n", b"SERVER_ERROR 1024 3 5.000\r\n")
    assert server.terminate() == 0, server.output()


def test_the_replacements_of_glibcs_functions_work_on_old_and_new_glibc(old_glibc: Path, made: Any, tmp_path: Path) -> None:
    build = program().parent
    call("cmake", "--build", build, "--target", "kvf_glibc_probe")
    call(build / "glibc/kvf_glibc_probe", cwd=tmp_path)
    call(old_glibc / "ld-linux-x86-64.so.2", "--library-path", old_glibc, build / "glibc/kvf_glibc_probe", cwd=tmp_path)


def test_no_tarball_is_made_of_a_program_that_needs_a_later_glibc(made: Any, tmp_path: Path) -> None:
    command = [ROOT / "tools/package", "--build-dir", program().parent, "--output", tmp_path, "--fast", "--glibc", "2.27"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 1 and re.search(r"GLIBC_2\.28: \w+", done.stderr), done.stderr
    assert "GLIBC_2.27" not in done.stderr and not list(tmp_path.glob("*.tar*"))


@needs_root
def test_the_image_serves_a_cache_and_a_durable_store_as_its_user(made, tmp_path, cleanup):
    call("skopeo", "--insecure-policy", "copy", "oci-archive:%s" % made("*.oci.tar"), "oci:%s/image:it" % tmp_path)
    call("umoci", "unpack", "--image", "%s/image:it" % tmp_path, tmp_path / "bundle")
    process = json.loads((tmp_path / "bundle/config.json").read_text())["process"]
    assert process["user"]["uid"] == 10001
    assert (tmp_path / "bundle/rootfs/var/tmp").stat().st_mode & 0o7777 == 0o1777
    index = subprocess.check_output(["tar", "-xOf", made("*.oci.tar"), "index.json"])
    names = json.loads(index)["manifests"][0]["annotations"]
    assert names["io.containerd.image.name"].endswith("/library/" + names["org.opencontainers.image.ref.name"])
    root, ports = tmp_path / "bundle/rootfs", {name: free_port() for name in ("6379", "9115", "11211", "durable")}
    file = root / "etc/kvferry/kvferry.yml"
    file.write_text(re.sub(r"0\.0\.0\.0:(\d+)", lambda match: "127.0.0.1:%d" % ports[match[1]], file.read_text())
                    + durable_pool("/var/lib/kvferry/data", port=ports["durable"]))
    command = ["--userspec=%(uid)d:%(gid)d" % process["user"], root, *process["args"]]
    assert count_through_restarts(command, ports["6379"], tmp_path / "log", cleanup) == [1, 1, 1]
    assert count_through_restarts(command, ports["durable"], tmp_path / "log", cleanup) == [1, 2, 3]


@needs_root
def test_the_image_runs_a_managed_node_and_the_health_check_of_the_compose_file(made, tmp_path, cleanup):
    call("skopeo", "--insecure-policy", "copy", "oci-archive:%s" % made("*.oci.tar"), "oci:%s/image:it" % tmp_path)
    call("umoci", "unpack", "--image", "%s/image:it" % tmp_path, tmp_path / "bundle")
    root, port = tmp_path / "bundle/rootfs", free_port()
    (root / "etc/kvferry/kvferry.yml").write_text(
        "ring:\n  listen: 127.0.0.1:%d\n  dyn_listen: 127.0.0.1:%d\n  stats_listen: 127.0.0.1:%d\n"
        % (port, free_port(), free_port()) + "  tokens: '1'\n  convergence: on\n  managed: /var/lib/kvferry/data\n")
    inside = ["env", "PATH=/usr/bin", shutil.which("chroot"), "--userspec=10001:10001", root]
    node = Process([*inside, "/usr/bin/kvferry", "-c", "/etc/kvferry/kvferry.yml"], tmp_path / "log")
    cleanup.add(node.terminate)
    push = [*inside, "redis-cli", "-e", "-p", str(port), "RPUSH", "jobs", "one"]
    wait_for(lambda: subprocess.run(push, capture_output=True, check=False).returncode == 0 or not node.is_alive(), 60,
             "the node serves")
    assert node.is_alive(), node.output()
    assert (root / "usr/share/doc/redis-tools/copyright").exists()


def test_the_image_is_also_an_archive_for_docker(made, tmp_path):
    call("skopeo", "--insecure-policy", "copy", "docker-archive:%s" % made("*.oci.tar"), "dir:%s/image" % tmp_path)
    assert len(json.loads((tmp_path / "image/manifest.json").read_text())["layers"]) == 1


def test_the_example_links_with_the_librarys_package(made, tmp_path):
    call("dpkg-deb", "--extract", made("libkvferry-dev_*.deb"), tmp_path)
    call("cmake", "-S", ROOT / "examples/embed", "-B", tmp_path / "build", "-G", "Ninja", "-DCMAKE_PREFIX_PATH=%s/usr" % tmp_path)
    call("cmake", "--build", tmp_path / "build")
    assert "kvferry::Server::create" in call("nm", "--demangle", "--defined-only", tmp_path / "build/greeter")
