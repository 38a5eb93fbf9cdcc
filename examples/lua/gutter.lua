-- Gutter pool: while a server is down, its keys go to a small spare pool with a short TTL.
--
--   kvferry memcached -l 127.0.0.1:11211 -o proxy_config=examples/lua/gutter.lua
--
-- Otherwise the database takes the load of a dead cache server. Items in the gutter expire after a few seconds, so that
-- clients do not read stale values there if the server fails again later.

local MAIN = { 11311, 11312 }
local GUTTER = { 11321 }
local GUTTER_TTL = "10" -- In seconds. It is a string because it goes into the request line.

local function pool(name, ports, options)
    local backends = {}
    for i, port in ipairs(ports) do
        backends[i] = mcp.backend({
            label = name .. i,
            host = "127.0.0.1",
            port = port,
            connecttimeout = 0.5,
            readtimeout = 0.5,
            retrywaittime = 1, -- Retry a dead server every second. Its requests fail at once meanwhile.
        })
    end
    return mcp.pool(backends, options)
end

function mcp_config_pools()
    return { main = pool("main", MAIN), gutter = pool("gutter", GUTTER) }
end

-- The position of the exptime in each classic command.
local EXPTIME_TOKEN = {
    [mcp.CMD_SET] = 4,
    [mcp.CMD_ADD] = 4,
    [mcp.CMD_REPLACE] = 4,
    [mcp.CMD_CAS] = 4,
    [mcp.CMD_TOUCH] = 3,
    [mcp.CMD_GAT] = 2,
    [mcp.CMD_GATS] = 2,
}

local function shorten_life(req)
    local command = req:command()
    local place = EXPTIME_TOKEN[command]
    if place then
        req:token(place, GUTTER_TTL)
    elseif command == mcp.CMD_MS or req:has_flag("T") then
        req:flag_set("T", GUTTER_TTL)
    end
end

function mcp_config_routes(pools)
    local fgen = mcp.funcgen_new()
    local main = fgen:new_handle(pools.main)
    local gutter = fgen:new_handle(pools.gutter)
    fgen:ready({
        n = "gutter",
        f = function(rctx)
            return function(req)
                local res = rctx:enqueue_and_wait(req, main)
                -- A server's error reply, such as "object too large", would be the same from the gutter.
                if res:ok() or res:raw_string() then
                    return res
                end
                shorten_life(req)
                return rctx:enqueue_and_wait(req, gutter)
            end
        end,
    })
    mcp.attach(mcp.CMD_ANY_STORAGE, fgen)
end
