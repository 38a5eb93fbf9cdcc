"""Writes the Lua file of a plan's routes."""

from generated_routes.plan import POOLS, Function, Plan, Routes

# Keys look like /a/k1zz. The placeholders a, b and c stand for the functions of the three prefixes.
ATTACHMENTS = {
    "prefix": "mcp.attach({any}, mcp.router_new{{ mode = 'prefix', stop = '/k', map = {{ ['/a'] = {a}, ['/b'] = {b} }}, "
              "default = {c} }})",
    "anchor": "mcp.attach({any}, mcp.router_new{{ mode = 'anchor', start = '/', stop = '/', "
              "map = {{ a = {a}, b = {{ [{get}] = {b} }} }}, cmap = {{ [{set}] = {b} }}, default = {c} }})",
    "commands": "mcp.attach({any}, {a}); mcp.attach({get}, {b}); mcp.attach({set}, {c}); "
                "mcp.attach({delete}, function(req) return mcp.internal(req) end)",
    "longest": "mcp.attach({any}, mcp.router_new{{ mode = 'longest', strip = true, "
               "map = {{ ['/'] = {c}, ['/a/'] = {a}, ['/b'] = {b} }} }})",
    "split": "mcp.attach({any}, {a}); mcp.attach(mcp.RESP_ANY_READ, {b}); "
             "mcp.attach(mcp.RESP_MGET, {c}, nil, {{ split = 'key' }})",
}
MEMCACHED_COMMANDS = {"any": "mcp.CMD_ANY_STORAGE", "get": "mcp.CMD_GET", "set": "mcp.CMD_MS", "delete": "mcp.CMD_MD"}
REDIS_COMMANDS = {"any": "mcp.RESP_ANY", "get": "mcp.RESP_GET", "set": "mcp.RESP_SET", "delete": "mcp.RESP_DEL"}
FORWARDER = "return function(req) return rctx:enqueue_and_wait(req, h0) end"
# Any other target is a sub-function.
TARGET_KINDS = {**dict.fromkeys(POOLS, "pool"), "refused": "bad pool", "down": "bad pool", "store": "store", "flash": "store"}


def reachable(routes: Routes) -> list:
    """Returns the functions that a request can reach, sub-functions first."""
    names = set(routes.entries)
    for function in reversed(routes.functions):
        if function.name in names:
            names.update(handle.target for handle in function.handles)
    return [function for function in routes.functions if function.name in names]


def write_routes(plan: Plan, routes: Routes) -> str:
    lines, kinds = [], dict(TARGET_KINDS)
    for function in reachable(routes):
        lines += _function_lines(plan, function, kinds)
        kinds[function.name] = "function" if function.body else kinds[function.handles[0].target]
    commands = REDIS_COMMANDS if plan.is_redis else MEMCACHED_COMMANDS
    lines.append(ATTACHMENTS[routes.attachment].format(**commands, **dict(zip("abc", routes.entries))))
    return "\n".join(["function define_routes(pools)", *_indent(lines), "end", ""])


def write_pools(plan: Plan, ports: dict) -> str:
    """Returns the call that tells harness.lua the ports of each pool."""
    pools = {**POOLS, "refused": ["refused"], **({} if plan.is_redis else {"down": ["down"]})}
    rows = ["%s = { %s }" % (pool, ", ".join("{ '%s', %d }" % (name, ports[name]) for name in names))
            for pool, names in pools.items()]
    return "configure('%s', %s, { %s })\n" % ("redis" if plan.is_redis else "memcache", str(plan.has_io_thread).lower(),
                                              ", ".join(rows))


def _indent(lines) -> list:
    return ["    " + line for line in lines]


def _handle_name(number: int, target: str) -> str:
    return "hs" if target == "flash" else "h%d" % number


def _function_lines(plan: Plan, function: Function, kinds: dict) -> list:
    lines = ["local %s = mcp.funcgen_new()" % function.name]
    for number, handle in enumerate(function.handles):
        kind = TARGET_KINDS.get(handle.target)
        target = "mcp.internal_handler" if kind == "store" else "pools." + handle.target if kind else handle.target
        options = ", { mirror = true }" if plan.is_redis and number > 0 else ""  # A transaction may go only to mirrors too.
        lines.append("local %s = %s:new_handle(%s%s)" % (_handle_name(number, handle.target), function.name, target, options))
    lines.append("%s:ready{ n = '%s', u = 4, f = function(rctx)" % (function.name, function.name))
    lines += _indent(_slot_lines(function, kinds) if function.body else [FORWARDER])
    return [*lines, "end }"]


def _slot_lines(function: Function, kinds: dict) -> list:
    targets = ", ".join(repr(kinds[handle.target]) for handle in function.handles)
    lines = ["local t = new_trace(rctx, '%s', { %s })" % (function.name, targets),
             "local out, put, answer, seen = rctx:request_new(), rctx:request_new(), rctx:response_new(), nil",
             "local unsent = rctx:request_new()"]
    for number, handle in enumerate(function.handles):
        if handle.callback:
            lines.append("rctx:handle_set_cb(%s, function(res, req)" % _handle_name(number, handle.target))
            lines += [*_indent("step(); " + statement for statement in handle.callback), "end)"]
    body = ["local kept, res = req, nil", "seen = nil; t:begin(req)", *(statement + "; step()" for statement in function.body),
            "return t:finish(%s)" % function.result]
    return [*lines, "return function(req)", *_indent(body), "end"]
