-- Redis data replicated in three zones. A write must succeed in two. A read uses the local zone, and the others if that zone
-- is slow, is down or misses.
--
--   kvferry memcached -l 127.0.0.1:11211 -o proxy_config=examples/lua/redis_zones.lua,proxy_arg=z1
--
-- Nothing repairs differences between the zones, so use this for values that are written whole and expire, such as sessions.

local ZONES = { z1 = 6311, z2 = 6312, z3 = 6313 }
local LOCAL_ZONE = mcp.start_arg or "z1"
local LOCAL_SECONDS = 0.1
local CONFIRMATIONS = 2

function mcp_config_pools()
    local pools = {}
    for zone, port in pairs(ZONES) do
        local server = mcp.backend({ label = zone, host = "127.0.0.1", port = port, protocol = "redis", readtimeout = 0.5, retrywaittime = 1 })
        pools[zone] = mcp.pool({ server }, { protocol = "redis" })
    end
    return pools
end

function mcp_config_routes(pools)
    local fgen = mcp.funcgen_new()
    local near = fgen:new_handle(pools[LOCAL_ZONE])
    local far, all = {}, { near }
    for zone, pool in pairs(pools) do
        if zone ~= LOCAL_ZONE then
            far[#far + 1] = fgen:new_handle(pool, { mirror = true })
            all[#all + 1] = far[#far]
        end
    end
    fgen:ready({
        n = "zones",
        f = function(rctx)
            local too_few = mcp.resp_error("UNAVAIL too few zones have the write")
            local nobody = mcp.resp_error("UNAVAIL no zone answers")
            return function(req)
                if req:is_write() then
                    rctx:enqueue(req, all)
                    if rctx:wait_cond(CONFIRMATIONS, mcp.WAIT_OK, 1) < CONFIRMATIONS then
                        return too_few
                    end
                    return (rctx:best_result(all))
                end
                local res = rctx:enqueue_and_wait(req, near, LOCAL_SECONDS)
                if res and res:hit() then
                    return res
                end
                rctx:enqueue(req, far)
                rctx:wait_cond(1, mcp.WAIT_GOOD, 0.5)
                return rctx:best_result(all) or nobody
            end
        end,
    })
    mcp.attach(mcp.RESP_ANY, fgen)
end
