-- Fastest replica: a read goes to all replicas concurrently, and the client gets the first hit.
--
--   kvferry memcached -l 127.0.0.1:11211 -o proxy_config=examples/lua/fastest_of.lua
--
-- This costs one read per replica and cuts tail latency, because a stalled server delays nothing. The client sees a miss only
-- after all replicas have missed. Writes go to all replicas, and two of the three must accept them.

local COPIES = { 11311, 11321, 11331 }
local WRITES_NEEDED = 2

function mcp_config_pools()
    mcp.backend_read_timeout(2)
    local pools = {}
    for i, port in ipairs(COPIES) do
        pools[i] = mcp.pool({ mcp.backend("copy" .. i, "127.0.0.1", port) })
    end
    return pools
end

-- Returns a function that sends to all pools and waits for `count` replies in the given mode.
local function all_of(pools, name, count, mode)
    local fgen = mcp.funcgen_new()
    local all = {}
    for i, pool in ipairs(pools) do
        all[i] = fgen:new_handle(pool)
    end
    fgen:ready({
        n = name,
        f = function(rctx)
            return function(req)
                rctx:enqueue(req, all)
                rctx:wait_cond(count, mode)
                return (rctx:best_result(all))
            end
        end,
    })
    return fgen
end

function mcp_config_routes(pools)
    mcp.attach(mcp.CMD_ANY_STORAGE, all_of(pools, "writes", WRITES_NEEDED, mcp.WAIT_GOOD))
    -- FASTGOOD ends the wait at the first hit, and otherwise when all have answered.
    local reads = all_of(pools, "reads", #pools, mcp.WAIT_FASTGOOD)
    for _, command in ipairs({ mcp.CMD_MG, mcp.CMD_GET, mcp.CMD_GETS }) do
        mcp.attach(command, reads)
    end
end
