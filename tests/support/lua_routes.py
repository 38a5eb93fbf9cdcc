"""Lua configurations that send every request to one pool, by each of the paths that a request can take."""

FUNCTION = """
function mcp_config_pools()
    return %s
end

function mcp_config_routes(pool)
    local fgen = mcp.funcgen_new()
    local handle = fgen:new_handle(pool)
    fgen:ready({ n = "test", f = function(rctx)
        return function(req)
            %s
        end
    end })
    mcp.attach(mcp.CMD_ANY_STORAGE, fgen)
end
"""
FORWARD = "return rctx:enqueue_and_wait(req, handle)"
RUN = "local res = rctx:enqueue_and_wait(req, handle); return req:key() and res"

# plain: a function that only forwards, so that no Lua runs. function: one that runs. native: a route of the route library.
# iothread: a pool whose connections belong to the first worker.
PATHS = ("plain", "function", "native", "iothread")


def pool_of(port: int, backend_options: str = "", pool_options: str = "") -> str:
    backend = 'mcp.backend({ label = "b", host = "127.0.0.1", port = %d, %s })' % (port, backend_options)
    return "mcp.pool({ %s }, { %s })" % (backend, pool_options)


def start_path(scripted, path: str, port: int, backend_options: str = ""):
    """Starts a proxy in front of the server on `port`, with the `scripted` fixture."""
    if path == "native":
        return scripted('pools{ main = { backend_options = { %s }, backends = { "127.0.0.1:%d" } } }\n'
                        'routes{ default = route_direct{ child = "main" } }' % (backend_options, port), library=True)
    if path == "iothread":
        return scripted(FUNCTION % (pool_of(port, backend_options, "iothread = true"), FORWARD), workers=2)
    return scripted(FUNCTION % (pool_of(port, backend_options), FORWARD if path == "plain" else RUN))
