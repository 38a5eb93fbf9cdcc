-- Prefix router for Redis: the part of a key before the first ":" selects its pool. One prefix is read-only.
--
--   kvferry memcached -l 127.0.0.1:11211 -o proxy_config=examples/lua/redis_prefix_router.lua
--
-- MGET and similar commands may name keys of several pools. Each pool gets its keys, and the replies are merged.

local USERS = { 6311, 6312 }
local REST = { 6313 }

local function pool(name, ports)
    local servers = {}
    for i, port in ipairs(ports) do
        servers[i] = mcp.backend({ label = name .. i, host = "127.0.0.1", port = port, protocol = "redis" })
    end
    -- Keys with the same {hash tag} share a server, so one command can use them together.
    return mcp.pool(servers, { protocol = "redis", dist = mcp.dist_ketama, filter = "tags", filter_conf = "{}" })
end

function mcp_config_pools()
    return { users = pool("users", USERS), rest = pool("rest", REST) }
end

local function forward_to(target, name)
    local fgen = mcp.funcgen_new()
    local handle = fgen:new_handle(target)
    fgen:ready({
        n = name,
        f = function(rctx)
            return function(req)
                return rctx:enqueue_and_wait(req, handle)
            end
        end,
    })
    return fgen
end

function mcp_config_routes(pools)
    local users, rest = forward_to(pools.users, "users"), forward_to(pools.rest, "rest")
    local refuse = mcp.funcgen_new()
    refuse:ready({
        n = "refuse",
        f = function()
            local answer = mcp.resp_error("READONLY keys of the archive cannot be changed here")
            return function()
                return answer
            end
        end,
    })
    mcp.attach(mcp.RESP_ANY, mcp.router_new({
        mode = "prefix",
        stop = ":",
        map = {
            user = users,
            archive = { [mcp.RESP_ANY_WRITE] = refuse, [mcp.RESP_ANY_READ] = rest },
        },
        default = rest,
    }))
end
