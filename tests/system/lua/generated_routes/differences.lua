-- Recognises the situations that docs/reference/routelib.md and docs/internals/rare-cases.md list as differences.
-- Only the runs that are compared with memcached avoid them: the script skips such a wait,
-- and the driver drops any other such client request from the plan.

local SKIPS_WAITS = os.getenv("ROUTES_AVOID_DIFFERENCES") == "1"
local HAS_FLASH = os.getenv("ROUTES_HAS_FLASH") == "1"
local ONE_READ_BYTES = 8192

-- This table survives a reload. `requests` holds what is known of each client request, by its number.
differences = differences or { requests = {}, kept_pools = {} }
local requests = differences.requests

local function exclude(id)
    write_note(id, "", "exclusion")
end

local function is_quiet(req)
    return req:raw_line():find(" q%f[ \0]") or req:raw_line():find(" noreply$")
end

-- memcached's proxy visits the handles in order when a wait begins, and the wait can end at any uncounted result. This returns
-- whether it may end there before a later handle was sent or counted.
local function ends_early(handles, wait)
    local is_busy, done = handles:has_in_flight(), 0
    for handle = 0, HANDLE_MAX do
        local class = handles:uncounted_class(handle)
        is_busy = is_busy or handles.states[handle] == "queued"
        if class then
            done = done + (wait_counts(wait, handle, class) and 1 or 0)
            local is_over = done >= (wait.count or 1) or wait.mode == mcp.WAIT_FASTGOOD and class == mcp.RES_GOOD
            if (is_over or handles.may_resume or not is_busy) and handles:has_state("queued", handle) then return true end
            if is_over and handles.states[handle] == "sent" then return false end
            for later = handle + 1, HANDLE_MAX do
                if not is_busy and handles:uncounted_class(later) then return true end
            end
        end
    end
    return false
end

function differences.skips_wait(id, handles, wait)
    if wait.count == 0 then return false end
    local is_second_wait = handles.states[wait.handle] == "counted" or handles.states[wait.handle] == "passed"
    local is_endless = not wait.timeout and not handles:has_state("queued") and not handles:has_state("sent")
    if not (is_second_wait or is_endless or ends_early(handles, wait)) then return false end
    write_note(id, "", "skippable wait")
    return SKIPS_WAITS
end

-- memcached goes on visiting the handles after such a result has ended a wait, and sends what the function has queued meanwhile.
function differences.on_enqueue_without_wait(trace)
    if trace.had_early_result then exclude(trace.id) end
end

-- Returns whether this is the first function that the client request reaches.
function differences.on_start(id, req)
    local is_first = not requests[id]
    if is_first then requests[id] = { is_quiet = is_quiet(req), unfinished_functions = 0, functions_without_wait = 0 } end
    requests[id].unfinished_functions = requests[id].unfinished_functions + 1
    requests[id].functions_without_wait = requests[id].functions_without_wait + 1
    return is_first
end

-- memcached crashes if a sub-function returns a mutator's response without having waited. A function cannot tell whether it
-- is one, because the function above it may be one that only forwards.
function differences.on_return(trace, result)
    local id = trace.id
    if is_response(result) and not trace.has_waited then exclude(id) end
    if result and not trace.handles:expects_more() then
        requests[id].unfinished_functions = requests[id].unfinished_functions - 1
    end
    if trace.is_top_level then requests[id].returned_address = address_of(result) end
end

-- memcached gives a response's bytes away when the function returns it.
function differences.has_lost_bytes(id, res)
    return requests[id].returned_address == address_of(res)
end

-- memcached reports a bad backend's failure after all other results that need no backend, whatever the order of the handles.
function differences.on_wait(trace, wait)
    local request, local_results, has_bad_pool = requests[trace.id], wait.count == 0 and 1 or 0, false
    for _, entry in ipairs(trace.queued) do
        if entry.target == "pool" then trace:note("send", entry.address) else local_results = local_results + 1 end
        has_bad_pool = has_bad_pool or entry.target == "bad pool"
    end
    request.has_rival_results = request.has_rival_results or local_results > 1
    if has_bad_pool and request.has_rival_results then exclude(trace.id) end
    if not trace.has_waited then request.functions_without_wait = request.functions_without_wait - 1 end
end

-- In memcached, the failure or the string of a sub-function that has not waited is visible ahead of its turn. A wait that cannot
-- reach its count hangs there if a sub-function has failed, or has left requests in flight.
function differences.on_wait_over(trace, is_exhausted)
    local request = requests[trace.id]
    if request.has_rival_results and request.functions_without_wait > 0 then exclude(trace.id) end
    if is_exhausted and trace:has_sub_functions() and request.unfinished_functions > 1 then exclude(trace.id) end
end

-- memcached's store refuses `replace`, and `append` on flash, and it counts an error, which arithmetic may give, as good. Whether
-- memcached answers a quiet request depends on the request that has produced the response.
function differences.on_enqueue(id, req, target)
    local command = req:command()
    local may_fail_in_store = command == mcp.CMD_REPLACE or command == mcp.CMD_INCR or command == mcp.CMD_MA
        or command == mcp.CMD_DECR or HAS_FLASH and (command == mcp.CMD_APPEND or command == mcp.CMD_PREPEND)
    if target == "store" and may_fail_in_store then exclude(id) end
    if requests[id].is_quiet and (target == "store" or not is_quiet(req)) then exclude(id) end
end

-- The fragments pass objects through the functions below.

-- The driver excludes a request that is edited before the proxy has been idle since sending it.
function for_edit(req)
    write_note("", "", "edit", address_of(req))
    if is_quiet(req) then exclude(req:key():match("k(%d+)")) end
    return req
end

-- In memcached, a result of the embedded store has no bytes.
function for_bytes(id, res)
    if is_response(res) and res.backend and res:ok() and not res:backend() then exclude(id) end
    return res
end

-- memcached cannot copy the flags of a response that has none.
function for_flags(id, res)
    if is_response(res) and not res:line() then exclude(id) end
    return is_response(res) and for_bytes(id, res)
end

-- memcached copies only the part of a response's value that came with its first read.
function for_value(id, res)
    if is_response(res) and res:vlen() > ONE_READ_BYTES then exclude(id) end
    return for_bytes(id, res)
end

-- In memcached, a closed response has no code, and the client gets nothing for it.
function for_close(id, res)
    exclude(id)
    return res
end

-- memcached classifies a sub-function's failure before the callback runs. The callback finds it through the context, and cannot
-- take that class away.
function for_callback(trace, res, ...)
    if trace:has_sub_functions() and not res:ok() then exclude(trace.id) end
    return ...
end

-- memcached suppresses a hit that a mutator has built for a quiet request.
function for_building(id, answer)
    if requests[id].is_quiet then exclude(id) end
    return answer
end
