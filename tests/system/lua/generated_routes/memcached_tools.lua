-- The memcached fragments of grammar.py use these inspectors, mutators and functions.

function define_tools()
    inspect_request = mcp.req_inspector_new({ t = "hasflag", flag = "v" }, { t = "flagtoken", flag = "O" },
        { t = "flagint", flag = "T" }, { t = "flagis", flag = "O", str = "7" })
    inspect_response = mcp.res_inspector_new({ t = "flagtoken", flag = "k" }, { t = "flagint", flag = "O" })
    write_read = mcp.req_mutator_new({ t = "cmdset", cmd = "mg" }, { t = "keycopy", idx = 1 }, { t = "flagset", flag = "v" },
        { t = "flagcopy", flag = "O", idx = 1 })
    write_store = mcp.req_mutator_new({ t = "cmdset", cmd = "ms" }, { t = "keycopy", idx = 1 }, { t = "valcopy", idx = 2 },
        { t = "flagset", flag = "T", val = 3000 })
    write_other = mcp.req_mutator_new({ t = "cmdcopy", idx = 1 }, { t = "keycopy", idx = 2 })
    write_constant = mcp.req_mutator_new({ t = "cmdset", cmd = "mg" }, { t = "keyset", val = "constant" })
    write_code = mcp.res_mutator_new({ t = "rescodecopy", idx = 1 }, { t = "flagcopy", flag = "O", idx = 2 })
    write_copy = mcp.res_mutator_new({ t = "rescodeset", val = "HD" }, { t = "flagcopyall", idx = 1 })
    write_miss = mcp.res_mutator_new({ t = "resnull", idx = 1 })
    write_error = mcp.res_mutator_new({ t = "reserr", code = "server", msg = "built" })
    write_hit = mcp.res_mutator_new({ t = "rescodeset", val = "VA" }, { t = "valcopy", idx = 1 },
        { t = "flagcopy", flag = "O", idx = 2 })
end

function key_token(req)
    return req:command() == mcp.CMD_GAT and 3 or 2
end

function new_write(req, size)
    return mcp.request("ms " .. req:key() .. " " .. size .. "\r\n", string.rep("w", size) .. "\r\n")
end

-- Returns a write whose value is copied from `source`, which is a request or a result. Without a value, it returns `req`.
function copy_of(req, source)
    local size = source == req and #(req:raw_value() or "") - 2 or is_response(source) and source:hit() and source:vlen()
    if not size or size <= 0 then return req end
    return mcp.request("set c" .. req:key() .. " 0 0 " .. size .. "\r\n", source)
end

-- Returns `res` if its code can stand without a value, and otherwise a code as text.
function code_of(id, res)
    return is_response(res) and res:vlen() == 0 and for_bytes(id, res) or "NF"
end

function edit_meta(req, method, ...)
    if req:command() <= mcp.CMD_MA then req[method](for_edit(req), ...) end
end

-- The text of an error names a position in the proxy's own way, so only its presence is returned.
function pcall_values(...)
    local results = table.pack(pcall(...))
    return table.unpack(results, 1, results[1] and results.n or 1)
end
