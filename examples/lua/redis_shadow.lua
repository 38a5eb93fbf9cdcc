-- Shadow traffic for Redis: single-key commands also go to a second server, and counters show how often the replies match.
--
--   kvferry memcached -l 127.0.0.1:11211 -o proxy_config=examples/lua/redis_shadow.lua
--
-- Clients wait only for the live server, and get its reply. `stats proxy` shows user_shadow_same and user_shadow_different.

local LIVE, TRIAL = 6311, 6312
local SAME, DIFFERENT = 1, 2

local function pool(label, port)
    local server = mcp.backend({ label = label, host = "127.0.0.1", port = port, protocol = "redis" })
    return mcp.pool({ server }, { protocol = "redis" })
end

function mcp_config_pools()
    mcp.add_stat(SAME, "shadow_same")
    mcp.add_stat(DIFFERENT, "shadow_different")
    return { live = pool("live", LIVE), trial = pool("trial", TRIAL) }
end

function mcp_config_routes(pools)
    local fgen = mcp.funcgen_new()
    local live = fgen:new_handle(pools.live)
    local trial = fgen:new_handle(pools.trial, { mirror = true })
    fgen:ready({
        n = "shadow",
        f = function(rctx)
            local first -- The first of the two replies to the current request.
            local function compare(res)
                if first == nil then
                    first = res:raw_string()
                else
                    mcp.stat(first == res:raw_string() and SAME or DIFFERENT, 1)
                end
            end
            rctx:handle_set_cb(live, compare)
            rctx:handle_set_cb(trial, compare)
            return function(req)
                first = nil
                if req:nkeys() == 1 then
                    rctx:enqueue(req, trial)
                end
                return rctx:enqueue_and_wait(req, live)
            end
        end,
    })
    mcp.attach(mcp.RESP_ANY, fgen)
end
