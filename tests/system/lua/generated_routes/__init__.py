"""Generates Lua routes from a seed, runs them in several ways, and compares the runs.

`plan.py` draws a script and its events from the Lua fragments of `grammar.py`, and `script.py` writes the script, which reports
through `harness.lua`. `differences.lua` recognises the listed differences from memcached's proxy.

`run.py` applies the events to one process (`proxy.py`) with mock backends (`backends.py`). `compare.py` judges the runs of a
plan, `shrink.py` reduces a plan that fails, and `play` is the command line.
"""
