"""Generates route trees from a seed, and checks that each behaves as one server does, or keeps its promises in a fleet.

`trees.py` draws a tree, and `files.py` writes it as YAML or as mcrouter's JSON. `plan.py` draws the clients' steps from
`redis_recipes.py` and `memcache_recipes.py`.

`run.py` plays a plan against kvferry and real servers (`stage.py`, `network.py`). `redis_judge.py` and `memcache_judge.py` then
repeat each request on a reference server, unless `refusals.py` accepts its reply as a refusal. `contents.py` compares what the
servers hold at the end. `shrink.py` reduces a plan that fails.

A fleet has two proxies whose clients write the same keys. `fleet_plan.py` draws it, `fleet_run.py` plays it, and `fleet_judge.py`
judges its history. `seeds.py` decides which seeds are fleets, and `play` is the command line.
"""
