"""Reduces a failing plan to a small one that fails in the same way, and prints it."""

import time
from dataclasses import astuple, replace

from generated_trees.files import shown_address
from generated_trees.judge import show
from generated_trees.network import Failure
from generated_trees.plan import Listen, Plan, Scan, Send
from generated_trees.redis_recipes import Transaction
from generated_trees.run import file_of, play
from generated_trees.stage import Stage
from generated_trees.trees import Node

SHRINK_SECONDS = 60
SHRINK_PATIENCE = 1.0


def shrink(stage: Stage, plan: Plan, failure: Failure, seconds: float = SHRINK_SECONDS) -> tuple:
    """Returns the smallest plan that it finds within the time, and that plan's failure."""
    end, patience, before = time.monotonic() + seconds, stage.patience, None
    stage.patience = min(patience, SHRINK_PATIENCE)
    plan = replace(plan, steps=plan.steps[:failure.steps_played])
    while plan != before:
        before = plan
        for smaller_plans in _with_fewer_steps, _with_smaller_tree, _with_simpler_steps, _with_plainer_options:
            place = 0  # The candidates before this one have been tried.
            while place < len(candidates := list(smaller_plans(plan))) and time.monotonic() < end:
                found = play(stage, candidates[place])
                if found and found.kind == failure.kind:
                    plan, failure = candidates[place], found
                else:
                    place += 1
    stage.patience = patience
    return plan, failure


def _shorter(items: tuple):
    """Leaves out halves, then quarters and so on, each from the end."""
    size = len(items)
    while size > 0:
        size = (size + 1) // 2
        for end in range(len(items), 0, -size):
            yield items[:max(0, end - size)] + items[end:]
        size -= size == 1


def _with_fewer_steps(plan: Plan):
    return (replace(plan, steps=steps) for steps in _shorter(plan.steps))


def _with_smaller_tree(plan: Plan):
    return (replace(plan, tree=tree) for tree in _smaller_trees(plan.tree))


def _smaller_trees(node: Node):
    yield from node.children
    if node.kind in ("bridge", "random", "same_data") or len(node.servers) > 1:
        yield Node("pool", servers=node.servers[:1])
    if len(node.children) > 2 and node.kind != "allmajority":
        yield replace(node, children=node.children[:2])
    if node.is_late:
        yield replace(node, is_late=False)
    if node.ttl:
        yield replace(node, ttl=0)
    for place, child in enumerate(node.children):
        for smaller in _smaller_trees(child):
            yield replace(node, children=node.children[:place] + (smaller,) + node.children[place + 1:])


def _with_simpler_steps(plan: Plan):
    for place, step in enumerate(plan.steps):
        for simpler in _simpler(step):
            if simpler != step:
                yield replace(plan, steps=plan.steps[:place] + (simpler,) + plan.steps[place + 1:])


def _simpler(step):
    if isinstance(step, Send):
        for change in {"noise": ()}, {"beside": ()}, {"lags": False}, {"event": ""}, {"client": 0}:
            yield replace(step, **change)
        if step.beside:
            yield replace(step, client=1 - step.client, requests=step.beside, beside=())
    requests = getattr(step, "requests", ())
    for fewer in _shorter(requests):
        if _keeps_needs(requests, fewer):
            yield replace(step, requests=fewer)
    for place, request in enumerate(requests):
        for commands in _shorter(request.commands) if isinstance(request, Transaction) else ():
            if _keeps_needs(request.commands, commands):
                yield replace(step, requests=requests[:place] + (replace(request, commands=commands),) + requests[place + 1:])


def _keeps_needs(requests: tuple, fewer: tuple) -> bool:
    """A client that has selected another database must return, because the later steps count on database 0."""
    def last_select(some):
        commands = [words for each in some for words in (each.commands if isinstance(each, Transaction) else [each])]
        return [words for words in commands if words[0] == "SELECT"][-1:]
    return last_select(fewer) in ([], last_select(requests))


def _with_plainer_options(plan: Plan):
    changes = {"workers": 1}, {"resp": 2}, {"slow_server": -1}
    return (plainer for change in changes if (plainer := replace(plan, **change)) != plan)


def headline(plan: Plan, failure: Failure) -> str:
    return "seed %d has FAILED: %s, with %s %s" % (plan.seed, failure.kind, plan.dialect, plan.tree)


def report(plan: Plan, failure: Failure) -> str:
    lines = [headline(plan, failure), failure.details]
    lines.append("workers: %d" % plan.workers + ", RESP3" * (plan.resp == 3 and plan.dialect == "redis"))
    if plan.tree.has_late_routes:
        lines.append("until the first reload: %s" % plan.tree.at_start())
    lines.append(file_of(plan, shown_address, "deletes", plan.tree).rstrip())
    for step in plan.steps:
        lines += _describe(plan, step)
    return "\n".join(lines) + "\n"


def _describe(plan: Plan, step) -> list:
    if isinstance(step, Scan):
        return ["client %d follows the cursor of %s" % (step.client, show(step.command))]
    if not isinstance(step, (Send, Listen)):
        return ["client 0 sends %s and waits in %s, and client 1 sends %s" % tuple(map(show, astuple(step)))]
    shown = list(map(show, step.requests))
    if isinstance(step, Listen):
        return ["while another client has sent %s, client %d sends: %s" % (show(step.subscribe), step.client, " | ".join(shown))]
    if step.event:
        shown.insert(len(shown) // 2, "(%s%s)" % (step.event, "" if "reload" in step.event else " server %d" % step.server))
    lines = ["server %d lags" % plan.slow_server] * (step.lags and plan.slow_server >= 0)
    lines.append("client %d: %s" % (step.client, " | ".join(shown)))
    return lines + ["  meanwhile client %d: %s" % (client, " | ".join(map(show, requests)))
                    for client, requests in ((1 - step.client, step.beside), (2, step.noise)) if requests]
