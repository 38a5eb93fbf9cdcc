"""Files and renames that must survive a power failure are synchronised."""

import os
import subprocess
from pathlib import Path

import pytest

from support import flash
from support.kvferry import ROOT, store


class Recorder:
    """Records the calls of fsync and fdatasync of the servers that run with `prefix`."""

    def __init__(self, folder: Path):
        self.file, library = folder / "syncs", folder / "recorded_syncs.so"
        self.file.touch()
        subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, ROOT / "tests/support/recorded_syncs.c"], check=True)
        self.prefix = ["env", "LD_PRELOAD=%s" % library, "KVFERRY_SYNC_FILE=%s" % self.file,
                       "ASAN_OPTIONS=%s:verify_asan_link_order=0" % os.environ.get("ASAN_OPTIONS", "")]

    def take(self) -> list:
        paths = [Path(line) for line in self.file.read_text().splitlines()]
        self.file.write_text("")
        return paths


@pytest.fixture(name="recorder")
def fixture_recorder(tmp_path):
    return Recorder(tmp_path)


def test_a_snapshot_its_flash_file_and_its_retirement_are_synchronised(kvferry, recorder, tmp_path):
    state, tier = tmp_path.resolve() / "state", tmp_path.resolve() / "flash"
    state.mkdir()
    config = store() + "kvferry:\n  store: {snapshot: %s/items, flash: %s}\n" % (state, flash.mapping(tier))
    server = kvferry(config, prefix=recorder.prefix)
    flash.put_on_flash(server.port(), ["key"])
    recorder.take()
    server.stop()
    assert recorder.take() == [state / "items.new", state, tier, tier.parent]
    server = kvferry(config, prefix=recorder.prefix)
    flash.expect_all(server.port(), ["key"])
    assert recorder.take() == [state]


def test_acl_save_synchronises_the_file_and_its_directory(kvferry, recorder, redis_wire, tmp_path):
    users = tmp_path.resolve() / "users.acl"
    users.touch(mode=0o600)
    users.write_text("user default on nopass ~* &* +@all\n")
    server = kvferry(store() + "kvferry: {acl_file: %s}\n" % users, prefix=recorder.prefix)
    assert redis_wire(server.port()).value("ACL", "SAVE") == b"OK"
    file, directory = recorder.take()
    assert file.name.startswith("users.acl.") and directory == users.parent
