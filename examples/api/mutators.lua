-- Each example below stands alone. README.md explains the comments.

-- Example: A mutator copies a hit to another pool.
-- function:
local write = mcp.req_mutator_new(
    { t = "cmdset", cmd = "ms" },
    { t = "keycopy", idx = 1 },
    { t = "valcopy", idx = 2 },
    { t = "flagcopy", flag = "F", idx = 3 },
    { t = "flagset", flag = "T", val = 60 })
local fill = rctx:request_new()
return function(req)
    local res = rctx:enqueue_and_wait(req, a)
    if res:hit() then
        write(fill, req, res, "7") -- ms k 5 F7 T60
        rctx:enqueue_and_wait(fill, b)
    end
    return res
end
-- ask a: set k 0 0 5\r\nhello\r\n
-- answer: STORED\r\n
-- send: get k\r\n
-- answer: VALUE k 0 5\r\nhello\r\nEND\r\n
-- ask b: mg k f t v\r\n
-- answer: VA 5 f7 t{n}\r\nhello\r\n

-- Example: Mutators write a miss, an error and a hit.
-- function:
local nothing = mcp.res_mutator_new({ t = "resnull", idx = 1 })
local refusal = mcp.res_mutator_new({ t = "reserr", code = "server", msg = "read only" })
local hit = mcp.res_mutator_new(
    { t = "rescodeset", val = "VA" },
    { t = "valcopy", idx = 1 },
    { t = "flagcopy", flag = "O", idx = 2 })
local out = rctx:response_new()
return function(req)
    if req:command() == mcp.CMD_MG and req:key() == "motd" then
        hit(out, "hello\r\n", req)
    elseif req:command() == mcp.CMD_MS then
        refusal(out)
    else
        nothing(out, req)
    end
    return out
end
-- send: mg motd v O9\r\nms k 1\r\nx\r\nget k\r\nincr k 1\r\n
-- answer: VA 5 O9\r\nhello\r\nSERVER_ERROR read only\r\nEND\r\nNOT_FOUND\r\n

-- Example: A mutator replaces the flags of a request.
-- function:
local touch = mcp.req_mutator_new(
    { t = "cmdset", cmd = "mg" },
    { t = "keycopy", idx = 1 },
    { t = "flagcopyall", idx = 2 })
local out = rctx:request_new()
return function(req)
    touch(out, req, "T100 t")
    return rctx:enqueue_and_wait(out, a)
end
-- ask a: set k 0 0 1\r\nx\r\n
-- answer: STORED\r\n
-- send: mg k v\r\n
-- answer: HD t{n}\r\n
-- ask a: mg k v\r\n
-- answer: VA 1\r\nx\r\n
