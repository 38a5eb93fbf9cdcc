"""What the compiler must leave in the program."""

import os
import re
import subprocess

import pytest

from support.kvferry import program


@pytest.mark.skipif(os.environ.get("KVFERRY_BUILD", "release") != "release", reason="only the release build is made for speed")
@pytest.mark.slow
def test_prefetches_are_not_optimised_away():
    """Nothing else shows their loss: the program is only slower."""
    code = subprocess.run(["objdump", "--disassemble", "--no-show-raw-insn", program()], check=True, capture_output=True).stdout
    ours = (function for function in code.split(b"\n\n") if b"kvferry" in function.partition(b"\n")[0])
    assert any(re.search(rb"\t(prefetch|prfm)", function) for function in ours)
