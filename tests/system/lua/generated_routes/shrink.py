"""Reduces a failing plan to one from which no single part can be removed."""

from dataclasses import replace

from generated_routes.compare import Failure, Programs, judge
from generated_routes.plan import Function, Plan, Reload, Routes, Send
from generated_routes.script import reachable

# A function whose result does not matter returns this, and its client gets an error.
PLAIN_RESULT = "nil"


def shrink(plan: Plan, failure: Failure, programs: Programs):
    """Returns the smallest plan that it finds with the same kind of failure, and that plan's failure."""
    while True:
        start = plan
        for simplify in _simpler_options, _simpler_events, _simpler_scripts:
            # The candidates before `position` have just passed, so the search goes on from there after a success.
            position = 0
            while position < len(candidates := list(simplify(plan))):
                found = judge(candidates[position], programs)
                if found and found.kind == failure.kind:
                    plan, failure = candidates[position], found
                else:
                    position += 1
        if plan == start:
            return plan, failure


def _without_each(items: tuple):
    return (items[:place] + items[place + 1:] for place in reversed(range(len(items))))


def _with_each_simpler(items: tuple, simplify):
    return (items[:place] + (simpler,) + items[place + 1:] for place, item in enumerate(items) for simpler in simplify(item))


def _simpler_options(plan: Plan):
    for name, value in {"workers": 1, "has_io_thread": False, "has_flash": False, "has_resp3": False, "stored": ()}.items():
        if getattr(plan, name) != value:
            yield replace(plan, **{name: value})
    sent = b"".join(data for event in plan.events if isinstance(event, Send) for data in event.requests)
    stored = tuple(pair for pair in plan.stored if pair[0].encode() in sent)
    if stored != plan.stored:
        yield replace(plan, stored=stored)


def _simpler_events(plan: Plan):
    def simpler_sends(event):
        if isinstance(event, Send):
            yield from (replace(event, requests=requests) for requests in _without_each(event.requests) if requests)
            yield from [replace(event, leaves=False)] * event.leaves

    sends = tuple(event for event in plan.events if isinstance(event, Send))
    shorter = [(send,) for send in sends] + [sends] if len(sends) > 1 else []
    for events in *shorter, *_without_each(plan.events), *_with_each_simpler(plan.events, simpler_sends):
        if events != plan.events:
            yield replace(plan, events=events)


def _simpler_scripts(plan: Plan):
    def simpler_reloads(event):
        return map(Reload, _simpler_routes(event.routes)) if isinstance(event, Reload) else ()

    yield from (replace(plan, routes=routes) for routes in _simpler_routes(plan.routes))
    yield from (replace(plan, events=events) for events in _with_each_simpler(plan.events, simpler_reloads))


def _simpler_routes(routes: Routes):
    if len(set(routes.entries)) > 1:
        yield from (replace(routes, entries=(name,) * len(routes.entries)) for name in dict.fromkeys(routes.entries))
    if routes.attachment != "commands":
        yield replace(routes, attachment="commands")
    yield from (replace(routes, functions=each) for each in _with_each_simpler(tuple(reachable(routes)), _simpler_functions))


def _simpler_functions(function: Function):
    def simpler_handles(handle):
        yield from (replace(handle, callback=callback) for callback in _without_each(handle.callback))
        if handle.target not in ("refused", "flash"):
            yield replace(handle, target="refused")

    yield from (replace(function, body=body) for body in _without_each(function.body) if body)
    if function.body and function.result != PLAIN_RESULT:
        yield replace(function, result=PLAIN_RESULT)
    yield from (replace(function, handles=handles) for handles in _with_each_simpler(function.handles, simpler_handles))
