-- The Redis fragments of grammar.py use these inspectors, mutators and functions.

function define_tools(pools)
    -- Each client first sends STRLEN, so that its worker has found out that this pool is unreachable.
    local warm_up = mcp.funcgen_new()
    local handle = warm_up:new_handle(pools.refused)
    warm_up:ready({ f = function(rctx) return function(req) return rctx:enqueue_and_wait(req, handle) end end })
    mcp.attach(mcp.RESP_STRLEN, warm_up)
    mcp.attach(mcp.RESP_ECHO, function(req) return mcp.route_local(req) end)
    pools.p5 = mcp.bridge(pools.p5)

    inspect_request = mcp.req_inspector_new({ t = "cmdis", cmd = "get" }, { t = "argbegin", idx = 2, str = "a" },
        { t = "argis", idx = 4, str = "EX" }, { t = "argint", idx = 5 }, { t = "hasword", str = "NX" })
    inspect_response = mcp.res_inspector_new({ t = "restype" }, { t = "resint" }, { t = "reserr", code = "ERR" })
    write_read = mcp.req_mutator_new({ t = "cmdset", cmd = "redis:get" }, { t = "keycopy", idx = 1 },
        { t = "keyprefix", val = "w" })
    write_store = mcp.req_mutator_new({ t = "cmdset", cmd = "redis:set" }, { t = "keycopy", idx = 1 },
        { t = "valcopy", idx = 2 }, { t = "argadd", val = "EX" }, { t = "argadd", val = "3000" })
    write_other = mcp.req_mutator_new({ t = "cmdset", cmd = "redis:set" }, { t = "keycopy", idx = 1 },
        { t = "keyprefix", val = "ww" }, { t = "keytrim", left = 1 }, { t = "argadd", val = "value" })
    write_expiry = mcp.req_mutator_new({ t = "cmdset", cmd = "redis:set" }, { t = "keycopy", idx = 1 }, { t = "argcopy", idx = 2 },
        { t = "argset", val = "KEEPTTL" })
    write_constant = mcp.req_mutator_new({ t = "cmdset", cmd = "redis:get" }, { t = "keyset", val = "constant" })
    write_ok = mcp.res_mutator_new({ t = "resok" })
    write_number = mcp.res_mutator_new({ t = "resint", idx = 1 })
    write_miss = mcp.res_mutator_new({ t = "resnull", idx = 1 })
    write_error = mcp.res_mutator_new({ t = "reserr", code = "BUILT", msg = "by a mutator" })
    write_hit = mcp.res_mutator_new({ t = "resbulk", idx = 1 })
    fill_set = mcp.resp_factory("SET", mcp.ARG, mcp.ARG, "EX", 3000)
end

function copy_into(out, req)
    req:copy_to(out)
end

function value_of(res)
    return is_response(res) and res:type() == mcp.T_BULK and res or "none"
end

function edit_command(req, method, ...)
    if req:command() ~= mcp.RESP_EXEC then req[method](req, ...) end
end

function edit_set(req, method, ...)
    if req:command() == mcp.RESP_SET then req[method](req, ...) end
end

function block_of(req)
    if req:command() == mcp.RESP_EXEC then return req:nblock(), req:block(1):raw_line() end
end

-- Converts the result of res:value() to a text that contains no addresses.
function plain(value)
    if value == mcp.null then return "null" end
    if type(value) ~= "table" then return tostring(value) end
    local parts = { value.err }
    for _, element in ipairs(value) do parts[#parts + 1] = plain(element) end
    return "{" .. table.concat(parts, ",") .. "}"
end
