#!/usr/bin/python3
"""Adds up the tests in the JUnit reports of CTest and pytest that its arguments name."""

import sys
from collections import Counter
from xml.etree import ElementTree


def outcome_of(case: ElementTree.Element) -> str:
    tags = {child.tag for child in case}
    return "failed" if tags & {"failure", "error"} else "skipped" if "skipped" in tags else "passed"


if __name__ == "__main__":
    counts = Counter(outcome_of(case) for report in sys.argv[1:] for case in ElementTree.parse(report).iter("testcase"))
    print(", ".join(f"{counts[outcome]} {outcome}" for outcome in ("passed", "failed", "skipped")))
