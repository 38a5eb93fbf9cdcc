"""Starts kvferry in every way, and writes the commands that each refuses into tests/DIFFERENCES.md.

Run it after a change to a refusal.
"""

import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from support.refusals import survey, write_refusals  # noqa: E402
from support.ways import MEMCACHED, REDIS, WAYS, Running, Setup  # noqa: E402


def main():
    found = {REDIS: {}, MEMCACHED: {}}
    for way in WAYS.values():
        with tempfile.TemporaryDirectory() as folder, Running(Setup(way), Path(folder), "auto") as running:
            for protocol in way.protocols:
                result = survey(running, protocol)
                found[protocol][way] = result.refusals
                for difference in result.differences:
                    print(f"{way.title}: {difference}")
    for protocol, refusals in found.items():
        write_refusals(protocol, refusals)


if __name__ == "__main__":
    main()
