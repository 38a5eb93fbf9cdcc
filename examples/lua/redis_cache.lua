-- Near cache for Redis: kvferry keeps the hits of GET in its own memory for a few seconds.
--
--   kvferry memcached -l 127.0.0.1:11211 -o proxy_config=examples/lua/redis_cache.lua
--
-- A write through this process invalidates its key. Other writes become visible when the cached value expires.

local PORT = 6311
local SECONDS = 5
local VALUE_BYTES_MAX = 65536

function mcp_config_pools()
    local server = mcp.backend({ label = "main", host = "127.0.0.1", port = PORT, protocol = "redis" })
    return mcp.pool({ server }, { protocol = "redis" })
end

function mcp_config_routes(pool)
    -- Command templates. mcp.ARG takes a string, a number, the key of a request, or the value of a response.
    local keep = mcp.resp_factory("SET", mcp.ARG, mcp.ARG, "EX", SECONDS)
    local drop = mcp.resp_factory("DEL", mcp.ARG)

    local gets = mcp.funcgen_new()
    local cache, put = gets:new_handle(mcp.internal_handler), gets:new_handle(mcp.internal_handler)
    local server = gets:new_handle(pool)
    gets:ready({
        n = "gets",
        u = 1, -- One request object for each slot.
        f = function(rctx)
            local command = rctx:request_new()
            return function(req)
                local res = rctx:enqueue_and_wait(req, cache)
                if res:hit() then
                    return res
                end
                res = rctx:enqueue_and_wait(req, server)
                if res:hit() and res:vlen() <= VALUE_BYTES_MAX then
                    keep(command, req, res)
                    rctx:enqueue(command, put)
                    rctx:wait_cond(0) -- Send without waiting for the reply.
                end
                return res
            end
        end,
    })

    local others = mcp.funcgen_new()
    local forget, main = others:new_handle(mcp.internal_handler), others:new_handle(pool)
    others:ready({
        n = "others",
        u = 1,
        f = function(rctx)
            local command = rctx:request_new()
            return function(req)
                if req:is_write() and req:nkeys() == 1 then
                    drop(command, req)
                    rctx:enqueue(command, forget)
                end
                return rctx:enqueue_and_wait(req, main)
            end
        end,
    })

    mcp.attach(mcp.RESP_ANY, others)
    mcp.attach(mcp.RESP_GET, gets)
end
