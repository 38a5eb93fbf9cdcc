-- Each example below stands alone. README.md explains the comments.

-- Example: The local variables of a slot last across requests.
-- routes:
local fgen = mcp.funcgen_new()
fgen:ready({
    n = "counting",
    a = { first = 100 },
    f = function(rctx, a)
        local count = a.first -- Each slot has its own count.
        return function(req)
            count = count + 1
            return "SERVER_ERROR " .. count .. "\r\n"
        end
    end,
})
mcp.attach(mcp.CMD_MG, fgen)
-- send: mg k\r\n
-- answer: SERVER_ERROR 101\r\n
-- send: mg k\r\n
-- answer: SERVER_ERROR 102\r\n

-- Example: A handle calls another generator.
-- routes:
local inner = mcp.funcgen_new()
local to_a = inner:new_handle(pools.a)
inner:ready({ n = "inner", f = function(rctx)
    return function(req) return rctx:enqueue_and_wait(req, to_a) end
end })

local outer = mcp.funcgen_new()
local to_inner, to_b = outer:new_handle(inner), outer:new_handle(pools.b)
outer:ready({ n = "outer", f = function(rctx)
    return function(req)
        local res = rctx:enqueue_and_wait(req, to_inner)
        return res:hit() and res or rctx:enqueue_and_wait(req, to_b)
    end
end })
mcp.attach(mcp.CMD_ANY_STORAGE, outer)
-- ask b: set k 0 0 1\r\nb\r\n
-- answer: STORED\r\n
-- send: get k\r\n
-- answer: VALUE k 0 1\r\nb\r\nEND\r\n

-- Example: Errors and bad return values become SERVER_ERROR.
-- function:
return function(req)
    if req:key() == "broken" then
        error("this key is not allowed")
    elseif req:key() == "number" then
        return 7
    end
    return "SERVER_ERROR try later\r\n"
end
-- watch: proxyevents
-- send: mg broken\r\nmg number\r\nmg k\r\n
-- answer: SERVER_ERROR lua failure\r\nSERVER_ERROR bad response\r\nSERVER_ERROR try later\r\n
-- line: this key is not allowed

-- Example: A function sees the miss that the flag q hides from the client.
-- function:
return function(req)
    local res = rctx:enqueue_and_wait(req, a)
    assert(res:code() == mcp.MCMC_CODE_END) -- The function sees the miss, the client does not.
    return res
end
-- send: mg k v q\r\nmn\r\n
-- answer: MN\r\n
