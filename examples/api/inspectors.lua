-- Each example below stands alone. README.md explains the comments.

-- Example: An inspector reads several parts of a request.
-- routes:
local look = mcp.req_inspector_new(
    { t = "sepkey", sep = "/", pos = 2 },
    { t = "sepkey", sep = "/", pos = 1, map = { users = 10, pages = 20 } },
    { t = "keybegin", str = "users/" },
    { t = "keyis", str = "users/42" },
    { t = "hasflag", flag = "v" },
    { t = "flagtoken", flag = "O" },
    { t = "flagint", flag = "T" },
    { t = "flagis", flag = "O", str = "abc" })
mcp.attach(mcp.CMD_MG, function(req)
    local second, group, begins, is, has_v, has_o, opaque, has_t, seconds, has_o_too, is_abc = look(req)
    assert(second == "42" and group == 10 and begins and is and has_v)
    assert(has_o and opaque == "abc" and has_t and seconds == 30 and has_o_too and is_abc)
    return "EN\r\n"
end)
-- send: mg users/42 v Oabc T30\r\n
-- answer: EN\r\n

-- Example: An inspector reads the flags of a response.
-- function:
local look = mcp.res_inspector_new({ t = "flagint", flag = "t" }, { t = "hasflag", flag = "W" })
return function(req)
    local res = rctx:enqueue_and_wait(req, a)
    local found, seconds, has_won = look(res)
    assert(found and seconds == -1 and not has_won)
    return res
end
-- ask a: set k 0 0 1\r\nx\r\n
-- answer: STORED\r\n
-- send: mg k t\r\n
-- answer: HD t-1\r\n
