"""`kvferry ring`, and `kvferry explain` for nodes of a ring: what docs/reference/ring.md shows, and what is said of files that disagree."""

import subprocess
from pathlib import Path

import pytest

from support import kvferry as kvferry_support

ROOT = Path(__file__).resolve().parents[3]
NODES = [f"examples/ring/{name}.yml" for name in ("a1", "a2", "b1")]


def run(*words, keys=None):
    return subprocess.run([kvferry_support.program(), *map(str, words)], input=keys, capture_output=True, text=True, timeout=60,
                          cwd=ROOT)


def documented_commands():
    """The commands of docs/reference/ring.md and what it shows of their output."""
    for block in (ROOT / "docs/reference/ring.md").read_text().split("```")[1::2]:
        command, _, output = block.strip().partition("\n")
        if not block.startswith("\n"):  # It names its language: a file, and no command.
            continue
        assert command.startswith("$ kvferry ")
        yield command.removeprefix("$ kvferry ").split(), output.removeprefix("...\n")


@pytest.mark.parametrize("words, output", documented_commands(), ids=lambda value: value[0] if isinstance(value, list) else "")
def test_output_is_as_documented(words, output):
    done = run(*words)
    assert done.returncode == 0, done.stderr
    assert output + "\n" in done.stdout
    assert done.stderr == ""


def test_a_ring_seen_from_one_node_is_whole():
    assert run("ring", NODES[0]).stdout == run("ring", *NODES).stdout


def test_explain_prints_one_row_a_key():
    done = run("explain", "-c", NODES[0], "--tsv", "user:1000", "-", keys="city:rome\n")
    assert done.stdout == ("757365723a31303030\t757365723a31303030\t2384768711\t127.0.0.1:8101\t127.0.0.3:8101\n"
                           "636974793a726f6d65\t636974793a726f6d65\t4203056833\t127.0.0.1:8101\t127.0.0.3:8101\n")


def test_explain_counts_the_keys_of_a_file(tmp_path):
    keys = tmp_path / "keys"
    keys.write_text("".join(f"key:{number}\n" for number in range(1000)))
    done = run("explain", "-c", NODES[0], "--keys", keys)
    assert done.returncode == 0, done.stderr
    lines = done.stdout.splitlines()
    assert lines[0] == "1000 keys"
    counts = [int(line.split()[0]) for line in lines[1:]]
    assert counts[0] + counts[1] == 1000 and counts[2] == 1000 and min(counts) > 400


def test_files_that_disagree_are_told(tmp_path):
    other = tmp_path / "a2.yml"
    text = (ROOT / NODES[1]).read_text()
    other.write_text(text.replace("'2147483648'", "'99'").replace("  data_store: 0\n", "  data_store: 0\n  hash: md5\n"))
    done = run("ring", NODES[0], other)
    assert done.returncode == 1
    assert "'hash' differs between examples/ring/a1.yml and " in done.stderr
    assert "127.0.0.2:8101 has rack a of dc1, token 2147483648 in examples/ring/a1.yml, and rack a of dc1, token 99 elsewhere" in done.stderr
    assert "note: 127.0.0.1:8101 has 100.0 % of the keys of its rack; an even share would be 50.0 %\n" in done.stdout


def test_a_node_that_leaves_gives_its_part_to_the_next():
    done = run("ring", "--remove", "127.0.0.2:8101", *NODES)
    assert done.returncode == 0, done.stderr
    assert "   50.00 %  rack a of dc1: from 127.0.0.2:8101 to 127.0.0.1:8101\n" in done.stdout


def test_mistakes_are_explained(tmp_path):
    assert run("ring").returncode == 2
    assert "unknown option '--ad'" in run("ring", "--ad", "x", *NODES).stderr
    assert "no node '1.2.3.4:1' to remove" in run("ring", "--remove", "1.2.3.4:1", *NODES).stderr
    assert "node '1.2.3.4'" in run("ring", "--add", "1.2.3.4", *NODES).stderr
    assert "No such file" in run("ring", tmp_path / "none.yml").stderr
    assert "does not describe a ring node" in run("ring", "examples/pools.yml").stderr
    bad = tmp_path / "bad.yml"
    bad.write_text((ROOT / NODES[0]).read_text().replace("tokens: '0'", "tokens: '-5'"))
    done = run("ring", bad)
    assert done.returncode == 1
    assert f"{bad}:5:11: error: pool 'dyn_o_mite': token must be a number from 0 to 4294967295, found '-5'" in done.stderr


def test_files_of_nodes_are_checked_as_servers_read_them():
    done = run("check", NODES[0])
    assert done.returncode == 0, done.stderr
    done = run("check", NODES[0], NODES[1])
    assert done.returncode == 1
    assert "a server is one node of a ring" in done.stderr
