-- Each example below stands alone. README.md explains the comments.

-- Example: The embedded store serves the commands that are not attached.
-- routes:
mcp.attach(mcp.CMD_MG, function(req) return "EN\r\n" end)
-- send: mg k v\r\nset k 0 0 1\r\nx\r\nget k\r\n
-- answer: EN\r\nSTORED\r\nVALUE k 0 1\r\nx\r\nEND\r\n

-- Example: A tagged listener has its own routes.
-- routes:
local main = mcp.funcgen_new()
local to_a = main:new_handle(pools.a)
main:ready({ f = function(rctx)
    return function(req) return rctx:enqueue_and_wait(req, to_a) end
end })
mcp.attach(mcp.CMD_ANY_STORAGE, main)
-- This route applies to clients of `-l tag_admin_:127.0.0.1:11999`.
mcp.attach(mcp.CMD_GET, function(req) return "SERVER_ERROR not for you\r\n" end, "admin")
-- send: get k\r\n
-- answer: END\r\n

-- Example: A router selects by prefix and by command.
-- routes:
local function to(pool, name)
    local fgen = mcp.funcgen_new()
    local handle = fgen:new_handle(pool)
    fgen:ready({ n = name, f = function(rctx)
        return function(req) return rctx:enqueue_and_wait(req, handle) end
    end })
    return fgen
end

local a, b = to(pools.a, "a"), to(pools.b, "b")
mcp.attach(mcp.CMD_ANY_STORAGE, mcp.router_new({
    map = {
        users = b,                                              -- users/...
        pages = { [mcp.CMD_MG] = b, [mcp.CMD_ANY_STORAGE] = a }, -- pages/..., by command
    },
    cmap = { [mcp.CMD_TOUCH] = b }, -- This applies to keys without an entry in the map.
    default = a,
}))
-- send: set users/1 0 0 1\r\nx\r\nset pages/1 0 0 1\r\ny\r\nset k 0 0 1\r\nz\r\n
-- answer: STORED\r\nSTORED\r\nSTORED\r\n
-- send: touch k 0\r\nmg pages/1 v\r\n
-- answer: NOT_FOUND\r\nEN\r\n
-- ask b: get users/1 pages/1 k\r\n
-- answer: VALUE users/1 0 1\r\nx\r\nEND\r\n

-- Example: An anchored router reads the text between two markers.
-- routes:
local function say(text)
    local fgen = mcp.funcgen_new()
    fgen:ready({ n = text, f = function() return function() return "SERVER_ERROR " .. text .. "\r\n" end end })
    return fgen
end
mcp.attach(mcp.CMD_MG, mcp.router_new({
    map = { east = say("east"), west = say("west") },
    default = say("other"),
    mode = "anchor",
    start = "{",
    stop = "}",
}))
-- send: mg {west}k\r\nmg west}k\r\nmg {none}k\r\n
-- answer: SERVER_ERROR west\r\nSERVER_ERROR other\r\nSERVER_ERROR other\r\n

-- Example: The embedded store answers first, and a pool answers its misses.
-- function:
return function(req)
    local res = rctx:enqueue_and_wait(req, cache)
    if res:hit() then
        return res
    end
    return rctx:enqueue_and_wait(req, a)
end
-- ask a: set k 0 0 3\r\nfar\r\n
-- answer: STORED\r\n
-- send: get k\r\n
-- answer: VALUE k 0 3\r\nfar\r\nEND\r\n
-- send: set k 0 0 4\r\nnear\r\nget k\r\n
-- answer: STORED\r\nVALUE k 0 4\r\nnear\r\nEND\r\n

-- Example: mcp.internal serves a request from the embedded store.
-- function:
return function(req)
    return mcp.internal(req)
end
-- send: ms k 1\r\nx\r\nmg k v\r\n
-- answer: HD\r\nVA 1\r\nx\r\n

-- Example: A handle forwards to the embedded store.
-- routes:
local fgen = mcp.funcgen_new()
local cache = fgen:new_handle(mcp.internal_handler)
fgen:ready({ n = "cache", f = function(rctx)
    return function(req) return rctx:enqueue_and_wait(req, cache) end
end })
mcp.attach(mcp.CMD_ANY_STORAGE, fgen)
-- send: set k 0 0 1\r\n5\r\nincr k 10\r\nms k 1 ME\r\nx\r\n
-- answer: STORED\r\n15\r\nNS\r\n
