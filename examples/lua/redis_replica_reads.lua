-- Replica reads for Redis: a read goes to the replica, and to the primary if the replica is too slow. Other commands go to the primary.
--
--   kvferry memcached -l 127.0.0.1:11211 -o proxy_config=examples/lua/redis_replica_reads.lua
--   redis-cli -p 11211 get greeting
--
-- Start the replica with `redis-server --port 6312 --replicaof 127.0.0.1 6311`.

local PRIMARY, REPLICA = 6311, 6312
local PATIENCE = 0.03 -- Seconds that a read waits for the replica.
local FALLBACKS = 1   -- Index of the counter that `stats proxy` shows as user_fallbacks.

local function pool(label, port)
    local server = mcp.backend({ label = label, host = "127.0.0.1", port = port, protocol = "redis", readtimeout = 1 })
    return mcp.pool({ server }, { protocol = "redis" })
end

function mcp_config_pools()
    mcp.add_stat(FALLBACKS, "fallbacks")
    return { primary = pool("primary", PRIMARY), replica = pool("replica", REPLICA) }
end

local function make_reads(pools)
    local fgen = mcp.funcgen_new()
    local near, main = fgen:new_handle(pools.replica), fgen:new_handle(pools.primary)
    fgen:ready({
        n = "reads",
        f = function(rctx)
            return function(req)
                local res = rctx:enqueue_and_wait(req, near, PATIENCE)
                if res and res:ok() then
                    return res
                end
                mcp.stat(FALLBACKS, 1)
                return rctx:enqueue_and_wait(req, main)
            end
        end,
    })
    return fgen
end

local function make_writes(pools)
    local fgen = mcp.funcgen_new()
    local main = fgen:new_handle(pools.primary)
    fgen:ready({
        n = "writes",
        f = function(rctx)
            return function(req)
                return rctx:enqueue_and_wait(req, main)
            end
        end,
    })
    return fgen
end

function mcp_config_routes(pools)
    mcp.attach(mcp.RESP_ANY, make_writes(pools))
    mcp.attach(mcp.RESP_ANY_READ, make_reads(pools))
end
