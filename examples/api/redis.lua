-- Each example below stands alone. README.md explains the comments.

-- Example: A complete script forwards to a Redis pool.
function mcp_config_pools()
    local servers = {
        mcp.backend({ label = "one", host = "127.0.0.1", port = 6311, protocol = "redis" }),
        mcp.backend({ label = "two", host = "127.0.0.1", port = 6312, protocol = "redis" }),
    }
    return mcp.pool(servers, { protocol = "redis", dist = mcp.dist_ketama, hash = mcp.hash_fnv1a_64 })
end

function mcp_config_routes(pool)
    local fgen = mcp.funcgen_new()
    local handle = fgen:new_handle(pool)
    fgen:ready({ n = "forward", f = function(rctx)
        return function(req) return rctx:enqueue_and_wait(req, handle) end
    end })
    mcp.attach(mcp.RESP_ANY, fgen)
end
-- redis: MSET a 1 b 2 c 3
-- reply: +OK\r\n
-- redis: MGET c none a
-- reply: *3\r\n$1\r\n3\r\n$-1\r\n$1\r\n1\r\n

-- Example: The most specific attachment wins.
-- redis routes:
local function say(text)
    return function() return mcp.resp_simple(text) end
end
mcp.attach(mcp.RESP_ANY, say("anything"))
mcp.attach(mcp.RESP_ANY_READ, say("a read"))
mcp.attach("redis:@hash", say("a hash"))
mcp.attach(mcp.RESP_GET, say("get"))
-- redis: GET k
-- reply: +get\r\n
-- redis: HGET k f
-- reply: +a hash\r\n
-- redis: STRLEN k
-- reply: +a read\r\n
-- redis: SET k v
-- reply: +anything\r\n

-- Example: A function refuses NX, prefixes keys and adds a TTL.
-- redis function:
return function(req)
    if req:find_token("NX") and req:is_write() then
        return mcp.resp_error("ERR no " .. req:token(1) .. " with NX here")
    end
    req:prefix_key("app:")
    if req:command() == mcp.RESP_SET and req:ntokens() == 3 then
        req:add_token("EX", 60)
    end
    return rctx:enqueue_and_wait(req, a)
end
-- redis: SET k v NX
-- reply: -ERR no SET with NX here\r\n
-- redis: SET k v
-- reply: +OK\r\n
-- redis a: TTL app:k
-- reply: :60\r\n

-- Example: A function edits a copy of a command.
-- redis function:
return function(req)
    local copy = rctx:request_new()
    req:copy_to(copy)
    copy:set_token(1, "SET")
    copy:insert_token(3, req:command_name() .. "/" .. req:class() .. "/" .. req:nkeys() .. "/" .. req:keytoken())
    while copy:ntokens() > 3 do
        copy:del_token(4)
    end
    if req:proto() == mcp.PROTO_REDIS and req:is_read() and req:token_len(2) == 1 then
        return rctx:enqueue_and_wait(copy, a)
    end
    req:set_key("other")
    return rctx:enqueue_and_wait(req, a)
end
-- redis: MGET x y
-- reply: +OK\r\n
-- redis a: GET x
-- reply: $24\r\nmget/multi-key-split/2/2\r\n
-- redis: SET k v
-- reply: +OK\r\n
-- redis a: GET other
-- reply: $1\r\nv\r\n

-- Example: A factory fills a reusable request.
-- redis routes:
local keep = mcp.resp_factory("SET", mcp.ARG, mcp.ARG, "EX", 100)
local fgen = mcp.funcgen_new()
local a, b, last = fgen:new_handle(pools.a), fgen:new_handle(pools.b), fgen:new_handle(pools.b)
fgen:ready({ n = "copy", u = 1, f = function(rctx)
    local command = rctx:request_new()
    return function(req)
        local res = rctx:enqueue_and_wait(req, a)
        keep(command, req, res)
        rctx:enqueue(command, b)
        rctx:wait_cond(1)
        return rctx:enqueue_and_wait(mcp.resp_request("GET", req:key()), last)
    end
end })
mcp.attach(mcp.RESP_GET, fgen)
-- redis a: SET k value
-- reply: +OK\r\n
-- redis: GET k
-- reply: $5\r\nvalue\r\n

-- Example: These methods read a response.
-- redis function:
return function(req)
    local res = rctx:enqueue_and_wait(req, a)
    if res:type() == mcp.T_ARRAY then
        local last = res:at(res:len())
        return mcp.resp_array({ res:value().n, res:value()[2] == mcp.null, last })
    end
    assert(res:backend() == "a")
    local code, text = res:err()
    return mcp.resp_bulk(code and code .. " said: " .. text or tostring(res:null()) .. " " .. tostring(res:line()))
end
-- redis a: MSET x 1 z 3
-- reply: +OK\r\n
-- redis: MGET x y z
-- reply: *3\r\n:3\r\n:1\r\n$1\r\n3\r\n
-- redis: INCR x y
-- reply: -ERR wrong number of arguments for 'incr' command\r\n
-- redis: LPUSH x 1
-- reply: $71\r\nWRONGTYPE said: Operation against a key holding the wrong kind of value\r\n
-- redis: SET x 1
-- reply: $8\r\nfalse OK\r\n

-- Example: These functions build replies.
-- redis routes:
local all = mcp.resp_array({
    mcp.resp_ok(), mcp.resp_int(7), mcp.resp_double(1.5), mcp.resp_bool(true), mcp.resp_null(), mcp.resp_null_array(),
    mcp.resp_set({ "x" }), mcp.resp_map({ "k", 1 }), mcp.resp_verbatim("txt", "hello"),
})
mcp.attach(mcp.RESP_GET, function() return all end)
-- redis: GET k
-- reply: *9\r\n+OK\r\n:7\r\n$3\r\n1.5\r\n:1\r\n$-1\r\n*-1\r\n*1\r\n$1\r\nx\r\n*2\r\n$1\r\nk\r\n:1\r\n$5\r\nhello\r\n

-- Example: A router strips the prefix, and splits a multi-key command.
-- redis routes:
local function to(pool)
    local fgen = mcp.funcgen_new()
    local handle = fgen:new_handle(pool)
    fgen:ready({ n = "to", f = function(rctx)
        return function(req) return rctx:enqueue_and_wait(req, handle) end
    end })
    return fgen
end
mcp.attach(mcp.RESP_ANY, mcp.router_new({
    mode = "longest",
    strip = true,
    map = { ["b:"] = to(pools.b) },
    default = to(pools.a),
}))
-- redis: MSET b:1 x 2 y
-- reply: +OK\r\n
-- redis b: GET 1
-- reply: $1\r\nx\r\n
-- redis a: GET 2
-- reply: $1\r\ny\r\n

-- Example: A function examines a transaction.
-- redis function:
return function(req)
    if req:nblock() > 1 then
        return mcp.resp_error("ERR one command after another, please: " .. req:block(2):raw_line())
    end
    return rctx:enqueue_and_wait(req, a)
end
-- redis: MULTI
-- reply: +OK\r\n
-- redis: SET k 1
-- reply: +QUEUED\r\n
-- redis: INCR k
-- reply: +QUEUED\r\n
-- redis: EXEC
-- reply: -ERR one command after another, please: incr k\r\n

-- Example: The context describes the client.
-- redis function:
return function()
    return mcp.resp_bulk(rctx:db() .. " " .. rctx:resp() .. " " .. rctx:user() .. " " .. rctx:client_name())
end
-- redis: CLIENT SETNAME me
-- reply: +OK\r\n
-- redis: GET k
-- reply: $14\r\n0 2 default me\r\n

-- Example: A function filters a command that kvferry answers itself.
-- redis routes:
mcp.attach(mcp.RESP_PING, function(req)
    return req:ntokens() == 1 and mcp.route_local(req) or mcp.resp_error("ERR PING alone, please")
end)
-- redis: PING
-- reply: +PONG\r\n
-- redis: PING x
-- reply: -ERR PING alone, please\r\n

-- Example: Channels have their own pools.
-- redis routes:
mcp.channel_pool("news:", pools.b)
mcp.channel_pool(nil, pools.a)
-- redis: SUBSCRIBE news:1
-- reply: *3\r\n$9\r\nsubscribe\r\n$6\r\nnews:1\r\n:1\r\n
-- redis b: PUBLISH news:1 hello
-- reply: :1\r\n
-- redis a: PUBLISH news:1 hello
-- reply: :0\r\n

-- Example: Inspectors and mutators work on Redis commands.
-- redis function:
local look = mcp.req_inspector_new({ t = "cmdis", cmd = "set" }, { t = "hasword", str = "nx" })
local write = mcp.req_mutator_new(
    { t = "cmdset", cmd = "SET" }, { t = "keycopy", idx = 1 }, { t = "keyprefix", val = "copy:" }, { t = "valcopy", idx = 1 },
    { t = "argset", val = "EX" }, { t = "argadd", val = 100 })
local refuse = mcp.res_mutator_new({ t = "reserr", code = "READONLY", msg = "no NX here" })
local copy, refusal = rctx:request_new(), rctx:response_new()
return function(req)
    local is_set, is_new = look(req)
    if is_new then
        refuse(refusal)
        return refusal
    elseif is_set then
        write(copy, req)
        rctx:enqueue_and_wait(copy, b)
    end
    return rctx:enqueue_and_wait(req, a)
end
-- redis: SET k v
-- reply: +OK\r\n
-- redis b: GET copy:k
-- reply: $1\r\nv\r\n
-- redis: SET k v NX
-- reply: -READONLY no NX here\r\n

-- Example: A bridge serves memcached clients from Redis.
-- redis routes:
mcp.attach(mcp.CMD_ANY_STORAGE, mcp.bridge(pools.a, { flags = "prefix" }))
-- send: set k 5 100 3\r\nabc\r\nget k\r\nincr none 1\r\n
-- answer: STORED\r\nVALUE k 5 3\r\nabc\r\nEND\r\nNOT_FOUND\r\n
-- redis a: TTL k
-- reply: :100\r\n
