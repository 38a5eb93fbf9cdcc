-- Serves memcached's get, set and delete from a Redis server, by translating each command.
--
--   kvferry memcached -l 127.0.0.1:11211 -o proxy_config=examples/lua/memcached_on_redis.lua
--
-- Redis keeps no client flags, so items with flags are refused. Other commands get an error.

local PORT = 6311
local RELATIVE_MAX = 60 * 60 * 24 * 30 -- memcached treats larger exptimes as Unix times.

function mcp_config_pools()
    local server = mcp.backend({ label = "redis", host = "127.0.0.1", port = PORT, protocol = "redis" })
    return mcp.pool({ server }, { protocol = "redis" })
end

function mcp_config_routes(pool)
    -- `serve` is a function(rctx, command, handle) that returns the route function.
    local function attach(number, name, serve)
        local fgen = mcp.funcgen_new()
        local handle = fgen:new_handle(pool)
        fgen:ready({ n = name, u = 1, f = function(rctx) return serve(rctx, rctx:request_new(), handle) end })
        mcp.attach(number, fgen)
    end

    local get = mcp.resp_factory("GET", mcp.ARG)
    attach(mcp.CMD_GET, "get", function(rctx, command, handle)
        return function(req)
            get(command, req)
            local res = rctx:enqueue_and_wait(command, handle)
            if not res:ok() then
                return "SERVER_ERROR no answer from Redis\r\n"
            elseif not res:hit() then
                return "END\r\n"
            end
            return string.format("VALUE %s 0 %d\r\n%s\r\nEND\r\n", req:key(), res:vlen(), res:value())
        end
    end)

    local set = mcp.resp_factory("SET", mcp.ARG, mcp.ARG)
    local set_for = mcp.resp_factory("SET", mcp.ARG, mcp.ARG, "EX", mcp.ARG)
    attach(mcp.CMD_SET, "set", function(rctx, command, handle)
        return function(req)
            local seconds = req:token_int(4)
            if req:token_int(3) ~= 0 then
                return "CLIENT_ERROR this server keeps no flags\r\n"
            elseif seconds < 0 or seconds > RELATIVE_MAX then
                return "CLIENT_ERROR this server takes seconds from now\r\n"
            end
            local value = req:raw_value():sub(1, -3) -- Without its line end.
            if seconds == 0 then
                set(command, req, value)
            else
                set_for(command, req, value, seconds)
            end
            return rctx:enqueue_and_wait(command, handle):ok() and "STORED\r\n" or "SERVER_ERROR no answer from Redis\r\n"
        end
    end)

    local delete = mcp.resp_factory("DEL", mcp.ARG)
    attach(mcp.CMD_DELETE, "delete", function(rctx, command, handle)
        return function(req)
            delete(command, req)
            local res = rctx:enqueue_and_wait(command, handle)
            if not res:ok() then
                return "SERVER_ERROR no answer from Redis\r\n"
            end
            return res:value() == 1 and "DELETED\r\n" or "NOT_FOUND\r\n"
        end
    end)
end
