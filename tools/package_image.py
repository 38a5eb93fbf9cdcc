#!/usr/bin/python3
"""Writes the OCI image archive for tools/package, without a container engine or root.

The image's only layer holds the standalone program, and this machine's Redis server, libraries and CA certificates.
"""

import argparse
import gzip
import hashlib
import io
import json
import os
import re
import subprocess
import sysconfig
import tarfile
import time
from pathlib import Path, PurePosixPath

ROOT = Path(__file__).resolve().parents[1]
USER_ID = 10001  # The Containerfile and the Kubernetes manifests use this number too.
DATA = "var/lib/kvferry"
TEMPORARY = ("tmp", "var/tmp")
MEDIA_TYPE = "application/vnd.oci.image."
SETTINGS = {
    "User": f"{USER_ID}:{USER_ID}",
    "Env": ["PATH=/usr/bin"],
    "Entrypoint": ["/usr/bin/kvferry"],
    "Cmd": ["-c", "/etc/kvferry/kvferry.yml"],
    "ExposedPorts": {f"{port}/tcp": {} for port in (6379, 9115, 11211)},
    "Volumes": {"/" + DATA: {}},
}
# The managed store runs the server, and the health check of compose.yaml runs the client.
PROGRAMS = ["/usr/bin/redis-server", "/usr/bin/redis-cli"]
CERTIFICATES = ["/etc/ssl/certs/ca-certificates.crt", "/usr/share/doc/ca-certificates/copyright"]


def archive_of(files: dict[str, bytes], empty_folders: list[str], created: int) -> bytes:
    parents = {str(parent) for name in [*files, *empty_folders] for parent in PurePosixPath(name).parents[:-1]}
    result = io.BytesIO()
    with tarfile.open(fileobj=result, mode="w") as archive:
        for name in sorted({*parents, *empty_folders, *files}):
            content = files.get(name, b"")
            entry = tarfile.TarInfo(name)
            entry.size, entry.mtime = len(content), created
            entry.uid = entry.gid = USER_ID if name == DATA else 0
            if name in files:
                entry.mode = 0o755 if content.startswith(b"\x7fELF") else 0o644
            else:
                entry.type, entry.mode = tarfile.DIRTYPE, 0o1777 if name in TEMPORARY else 0o755
            archive.addfile(entry, io.BytesIO(content))
    return result.getvalue()


def copyrights_of(files: list[str]) -> list[str]:
    """Returns the notices of the Debian packages that have these files, which a package may list with or without /usr."""
    # A newer compiler may have replaced the C++ library, whose notice is already among the program's licences.
    patterns = ["*" + os.path.realpath(file).removeprefix("/usr") for file in files if "libstdc++" not in file]
    owners = subprocess.check_output(["dpkg-query", "--search", *patterns], text=True)
    return [f"/usr/share/doc/{package}/copyright" for package in re.findall(r"^([^\s:]+):", owners, re.MULTILINE)]


def root_files(prefix: Path) -> dict[str, bytes]:
    # A newer compiler may have put its own libraries ahead of Debian's.
    environment = {**os.environ, "LD_LIBRARY_PATH": f"/lib/{sysconfig.get_config_var('MULTIARCH')}"}
    listing = subprocess.check_output(["ldd", prefix / "bin/kvferry", *PROGRAMS], text=True, env=environment)
    libraries = re.findall(r"(/\S+) \(0x", listing)
    from_debian = [*PROGRAMS, *libraries, *copyrights_of(PROGRAMS + libraries), *CERTIFICATES]
    own = [prefix / "bin/kvferry", *(prefix / "share/doc/kvferry/licenses").iterdir()]
    return {
        **{name[1:]: Path(name).read_bytes() for name in from_debian},
        **{f"usr/{file.relative_to(prefix)}": file.read_bytes() for file in own},
        "etc/kvferry/kvferry.yml": (ROOT / "packaging/container/kvferry.yml").read_bytes(),
        "etc/passwd": f"root:x:0:0::/:\nkvferry:x:{USER_ID}:{USER_ID}::/{DATA}:\n".encode(),
        "etc/group": f"root:x:0:\nkvferry:x:{USER_ID}:\n".encode(),
        "etc/nsswitch.conf": b"hosts: files dns\n",
    }


def image_files(layer: bytes, version: str, architecture: str, created: int) -> dict[str, bytes]:
    files: dict[str, bytes] = {}

    def encode(document: object) -> bytes:
        return json.dumps(document).encode()

    def add_blob(kind: str, content: bytes) -> dict[str, object]:
        digest = hashlib.sha256(content).hexdigest()
        files["blobs/sha256/" + digest] = content
        return {"mediaType": MEDIA_TYPE + kind, "digest": "sha256:" + digest, "size": len(content)}

    config = add_blob("config.v1+json", encode({
        "created": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(created)), "architecture": architecture, "os": "linux",
        "config": SETTINGS, "rootfs": {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(layer).hexdigest()]}}))
    packed = add_blob("layer.v1.tar+gzip", gzip.compress(layer, compresslevel=6, mtime=0))
    config_path, layer_path = files
    manifest = add_blob("manifest.v1+json", encode(
        {"schemaVersion": 2, "mediaType": MEDIA_TYPE + "manifest.v1+json", "config": config, "layers": [packed]}))
    name = "kvferry:" + version
    # Kubernetes expands a short name like this, and containerd finds the image only under the result.
    manifest["annotations"] = {"org.opencontainers.image.ref.name": name, "io.containerd.image.name": "docker.io/library/" + name}
    return {
        **files,
        "oci-layout": encode({"imageLayoutVersion": "1.0.0"}),
        "index.json": encode({"schemaVersion": 2, "manifests": [manifest]}),
        "manifest.json": encode([{"Config": config_path, "RepoTags": [name], "Layers": [layer_path]}]),  # `docker load` reads it.
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("prefix", type=Path, help="the tarball's unpacked folder")
    parser.add_argument("version")
    parser.add_argument("architecture", help="amd64 or arm64")
    parser.add_argument("output", type=Path)
    arguments = parser.parse_args()
    created = int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))
    layer = archive_of(root_files(arguments.prefix), [DATA, *TEMPORARY], created)
    arguments.output.write_bytes(archive_of(image_files(layer, arguments.version, arguments.architecture, created), [], created))


if __name__ == "__main__":
    main()
