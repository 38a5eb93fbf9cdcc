-- Each example below stands alone. README.md explains the comments.

-- Example: The first hit of two pools is the reply.
-- function:
local both = { a, b }
return function(req)
    rctx:enqueue(req, both)
    rctx:wait_cond(#both, mcp.WAIT_FASTGOOD)
    return (rctx:best_result(both)) -- The parentheses drop the class.
end
-- ask b: set k 0 0 1\r\nx\r\n
-- answer: STORED\r\n
-- send: get k\r\n
-- answer: VALUE k 0 1\r\nx\r\nEND\r\n

-- Example: A write succeeds only if both pools store it.
-- function:
local both = { a, b }
return function(req)
    rctx:enqueue(req, both)
    local done = rctx:wait_cond(#both, mcp.WAIT_GOOD)
    if done == #both then
        return rctx:res_good(a)
    end
    return (rctx:worst_result(both))
end
-- send: set k 0 0 1\r\nx\r\n
-- answer: STORED\r\n
-- ask a: get k\r\n
-- answer: VALUE k 0 1\r\nx\r\nEND\r\n
-- ask b: get k\r\n
-- answer: VALUE k 0 1\r\nx\r\nEND\r\n

-- Example: The client gets its reply while the write continues in the background.
-- function:
return function(req)
    rctx:enqueue(req, b)
    rctx:wait_cond(0) -- This sends, and returns in the next event-loop iteration.
    return "HD\r\n"
end
-- send: ms k 1\r\nx\r\n
-- answer: HD\r\n
-- stat: - proxy_req_active 0
-- ask b: mg k v\r\n
-- answer: VA 1\r\nx\r\n

-- Example: A hedged read asks the second pool if the first one is slow.
-- function:
return function(req)
    rctx:enqueue(req, a)
    local res = rctx:wait_handle(a, 0.05)
    if res then
        local same, class = rctx:result(a)
        assert(same:code() == res:code() and class == mcp.RES_OK)
        return res
    end
    rctx:enqueue(req, b)
    rctx:wait_cond(1, mcp.WAIT_OK, 1) -- Either pool may answer now.
    return rctx:res_ok(a) or rctx:res_ok(b) or "SERVER_ERROR too slow\r\n"
end
-- send: mg k v\r\n
-- answer: EN\r\n

-- Example: sleep pauses only one request.
-- function:
return function(req)
    rctx:sleep(0.05)
    return rctx:enqueue_and_wait(req, a)
end
-- send: mg k v\r\n
-- answer: EN\r\n

-- Example: The context reports its results and its client.
-- function:
return function(req)
    rctx:enqueue(req, { a, b })
    rctx:wait_cond(2)
    assert(rctx:res_good(a) and not rctx:res_good(b) and rctx:res_ok(b) and rctx:res_any(b))
    local best, class = rctx:best_result({ a, b })
    assert(best:hit() and class == mcp.RES_GOOD)
    assert(rctx:cfd() > 0 and rctx:tls_peer_cn() == nil)
    return best
end
-- ask a: set k 0 0 1\r\nx\r\n
-- answer: STORED\r\n
-- send: get k\r\n
-- answer: VALUE k 0 1\r\nx\r\nEND\r\n

-- Example: A callback ends a wait early.
-- function:
rctx:handle_set_cb(b, function(res, req)
    if res:hit() then
        return mcp.WAIT_GOOD, mcp.WAIT_RESUME -- A hit in b ends the wait.
    end
end)
return function(req)
    rctx:enqueue(req, { a, b })
    rctx:wait_cond(2)
    return (rctx:best_result({ b, a }))
end
-- ask b: set k 0 0 1\r\nx\r\n
-- answer: STORED\r\n
-- send: get k\r\n
-- answer: VALUE k 0 1\r\nx\r\nEND\r\n
