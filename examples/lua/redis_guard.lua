-- Limits for Redis: one client has a rate limit, and no client may read thousands of list elements at once.
--
--   kvferry memcached -l 127.0.0.1:11211 -o proxy_config=examples/lua/redis_guard.lua
--
-- Clients identify themselves with CLIENT SETNAME. That is not authentication, so this only protects against mistakes.

local PORT = 6311
local ELEMENTS_MAX = 1000

function mcp_config_pools()
    local server = mcp.backend({ label = "main", host = "127.0.0.1", port = PORT, protocol = "redis" })
    return {
        main = mcp.pool({ server }, { protocol = "redis" }),
        -- All workers share a burst of 100 requests, and 10 more per second.
        budget = mcp.ratelim_global_tbf({ limit = 100, fillrate = 10, tickrate = 1000 }),
    }
end

function mcp_config_routes(pools)
    local fgen = mcp.funcgen_new()
    local main = fgen:new_handle(pools.main)
    local slow_down = mcp.resp_error("OVERLOAD the budget for batch jobs is used up, try again later")
    local too_wide = mcp.resp_error("ERR more than " .. ELEMENTS_MAX .. " elements at once are not allowed here")
    fgen:ready({
        n = "guard",
        f = function(rctx)
            return function(req)
                if rctx:client_name() == "batch" and not pools.budget(1) then
                    return slow_down
                end
                if req:command() == mcp.RESP_LRANGE then
                    local first, last = req:token_int(3), req:token_int(4)
                    if first and last and (last < 0 or last - first >= ELEMENTS_MAX) then
                        return too_wide
                    end
                end
                return rctx:enqueue_and_wait(req, main)
            end
        end,
    })
    mcp.attach(mcp.RESP_ANY, fgen)
end
