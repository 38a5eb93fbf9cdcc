"""The tarball, the image and the library's package of tools/package."""

import json
import os
import re
import shutil
import subprocess

import pytest

from support.commands import call
from support.durable import PATIENCE_SECONDS, durable_pool
from support.kvferry import ROOT, program
from support.ports import free_port
from support.process import IS_SANITIZED, Process, is_listening, wait_for
from support.redis import RedisWire

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="chroot needs root")


@pytest.fixture(scope="module")
def made(tmp_path_factory):
    """Returns the one file that matches a pattern."""
    if IS_SANITIZED or not (program().parent / "CMakeCache.txt").exists():
        pytest.skip("these files are made from a build folder without sanitizers")
    folder = tmp_path_factory.mktemp("release files")
    call(ROOT / "tools/package", "--build-dir", program().parent, "--output", folder, "--fast")
    return lambda pattern: next(folder.glob(pattern))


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
    assert all(re.search(r"/(libc\.|libm\.|ld-linux)", name) for name in libraries), libraries
    root.mkdir()
    call("cp", "--parents", *libraries, root)
    shutil.copy(standalone, root)
    (root / "a.yml").write_text(durable_pool("/data", port=port))
    assert count_through_restarts([root, "/kvferry", "-c", "/a.yml"], port, tmp_path / "log", cleanup) == [1, 2, 3]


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


def test_the_image_is_also_an_archive_for_docker(made, tmp_path):
    call("skopeo", "--insecure-policy", "copy", "docker-archive:%s" % made("*.oci.tar"), "dir:%s/image" % tmp_path)
    assert len(json.loads((tmp_path / "image/manifest.json").read_text())["layers"]) == 1


def test_the_example_links_with_the_librarys_package(made, tmp_path):
    call("dpkg-deb", "--extract", made("libkvferry-dev_*.deb"), tmp_path)
    call("cmake", "-S", ROOT / "examples/embed", "-B", tmp_path / "build", "-G", "Ninja", "-DCMAKE_PREFIX_PATH=%s/usr" % tmp_path)
    call("cmake", "--build", tmp_path / "build")
    assert "kvferry::Server::create" in call("nm", "--demangle", "--defined-only", tmp_path / "build/greeter")
