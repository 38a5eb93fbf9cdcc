-- Each example below stands alone. README.md explains the comments.

-- Example: These methods read a request.
-- function:
return function(req)
    assert(req:command() == mcp.CMD_MS and req:key() == "k" and req:ntokens() == 6)
    assert(req:token(3) == "2" and req:token_int(3) == 2 and req:token(9) == nil)
    assert(req:has_flag("T") and not req:has_flag("q"))
    local found, token = req:flag_token("O")
    assert(found and token == "abc")
    found, token = req:flag_token_int("T")
    assert(found and token == 60)
    assert(req:raw_line() == "ms k 2 T60 Oabc k" and req:raw_value() == "hi\r\n")
    local res = rctx:enqueue_and_wait(req, a)
    assert(req:match_res(res))
    return res
end
-- send: ms k 2 T60 Oabc k\r\nhi\r\n
-- answer: HD Oabc kk\r\n

-- Example: These methods edit the key and the meta flags.
-- function:
return function(req)
    req:ltrimkey(#"temp/")
    assert(req:flag_set("T", 30) and req:flag_add("F", "9"))
    assert(not req:flag_add("F", "1") and req:flag_del("I") and not req:flag_del("I"))
    assert(req:flag_replace("M", "M", "S"))
    req:flag_token("O", "O2")
    return rctx:enqueue_and_wait(req, a)
end
-- send: ms temp/k 1 I Ma O1\r\nx\r\n
-- answer: HD O2\r\n
-- ask a: mg k f t v\r\n
-- answer: VA 1 f9 t{n}\r\nx\r\n

-- Example: A function edits a classic command.
-- function:
return function(req)
    req:rtrimkey(#".old")
    req:token(4, "60") -- Token 4 of a set is its expiry time.
    return rctx:enqueue_and_wait(req, a)
end
-- send: set k.old 0 0 1\r\nx\r\n
-- answer: STORED\r\n
-- ask a: mg k v\r\n
-- answer: VA 1\r\nx\r\n

-- Example: mcp.request makes a request with the value of a response.
-- function:
return function(req)
    local res = rctx:enqueue_and_wait(req, a)
    if res:hit() then
        rctx:enqueue(mcp.request("ms copy/" .. req:key() .. " " .. res:vlen() .. " T60\r\n", res), b)
        rctx:wait_cond(1)
    end
    return res
end
-- ask a: set k 0 0 5\r\nhello\r\n
-- answer: STORED\r\n
-- send: mg k v\r\n
-- answer: VA 5\r\nhello\r\n
-- ask b: get copy/k\r\n
-- answer: VALUE copy/k 0 5\r\nhello\r\nEND\r\n

-- Example: These methods read a response.
-- function:
return function(req)
    local res = rctx:enqueue_and_wait(req, a)
    assert(res:ok() and res:hit() and res:code() == mcp.MCMC_CODE_OK)
    assert(res:vlen() == 5 and res:line() == "f7 t-1" and res:elapsed() > 0)
    assert(res:raw_string() == "VA 5 f7 t-1\r\nhello\r\n")
    assert(res:backend() == "a")
    assert(res:flag_blank("t"))
    return res
end
-- ask a: set k 7 0 5\r\nhello\r\n
-- answer: STORED\r\n
-- send: mg k v f t\r\n
-- answer: VA 5 f7    \r\nhello\r\n

-- Example: A to-be-closed variable frees a response early.
-- function:
return function(req)
    local res <close> = rctx:enqueue_and_wait(req, a) -- The response is freed when the function ends.
    return res:hit() and "HD\r\n" or "EN\r\n"
end
-- send: mg k v\r\n
-- answer: EN\r\n
