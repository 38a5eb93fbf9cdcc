-- The generated routes report what they observe through this file, which the proxy loads before them at every load.
-- The driver's settings come from the environment.

local COLLECTOR = os.getenv("ROUTES_COLLECTOR")
local TICK_SECONDS = tonumber(os.getenv("ROUTES_TICK_SECONDS"))

-- A short timeout expires before any backend answers, and a long one never expires.
SHORT, LONG = "short", 3600

-- These globals survive a reload, because requests of the old routes may still be in flight.
if not notes then
    notes = assert(io.open(os.getenv("ROUTES_NOTES"), "a"))
    notes:setvbuf("no")
    clocks, waiting = {}, {}
end

-- Appends one record with a single write, so that the records of several workers do not mix.
function write_note(...)
    local fields = table.pack(...)
    for i = 1, fields.n do fields[i] = string.pack("<s4", tostring(fields[i])) end
    notes:write(string.pack("<s4", table.concat(fields)))
end

-- The routes call this after every statement. The incremental settings also make the collector run inside the API's functions.
function step()
    if COLLECTOR == "stopped" then
        collectgarbage("stop")
    elseif COLLECTOR == "eager" then
        collectgarbage("incremental", 100, 400, 10)
        collectgarbage("collect")
    end
end

function address_of(object)
    return string.format("%p", object)
end

function is_response(value)
    return value ~= nil and type(value) ~= "string"
end

-- A Trace belongs to one slot. It wraps the waits of the slot's context, and never holds a request or a response.
local Trace = {}
Trace.__index = Trace

-- `targets` tells for each handle whether it leads to a "pool", a "bad pool", the "store" or a "function".
function new_trace(rctx, name, targets)
    return setmetatable({ rctx = rctx, name = name, targets = targets }, Trace)
end

-- Every key of a client contains a number of its own, which identifies the request in all functions that it reaches.
function Trace:begin(req)
    self.id = req:key():match("k(%d+)")
    self.handles, self.queued, self.has_waited = new_handles(self.rctx), {}, false
    self.had_early_result = false
    self.is_top_level = differences.on_start(self.id, req)
    self:request("start", req)
    step()
end

function Trace:finish(result)
    differences.on_return(self, result)
    return result
end

function Trace:has_sub_functions()
    return table.concat(self.targets):find("function") ~= nil
end

function Trace:resume(class)
    self.handles.may_resume = true
    return class, mcp.WAIT_RESUME
end

function Trace:note(...)
    write_note(self.id, self.name, ...)
end

function Trace:request(label, req)
    self:note("request", label, req:command(), req:key(), req:ntokens(), req:raw_line(), req:raw_value())
end

-- The comparison with memcached ignores the records named "extension".
function Trace:response(label, res, ...)
    if type(res) ~= "userdata" then return self:note("value", label, res, ...) end
    self:note("response", label, res:ok(), res:hit(), res:code(), res:vlen(), ...)
    self:note(differences.has_lost_bytes(self.id, res) and "extension" or "bytes", res:raw_string(), res:line())
    if res.backend then self:note("extension", label, res:backend()) end
end

-- Runs `wait` while the driver holds back its next event.
function Trace:hold(wait, ...)
    self:note("hold")
    local is_ok, first, second = pcall(wait, ...)
    self:note("release", is_ok and (first == true or second == true))
    if not is_ok then error(first) end
    return first, second
end

-- Calls the wait `method` with `timeout` as its last argument. The short timeouts of one client request expire one tick apart,
-- in the order in which they began.
function Trace:call_wait(method, timeout, ...)
    local rctx = self.rctx
    if timeout == nil then return rctx[method](rctx, ...) end
    local arguments = { ... }
    if timeout == LONG then
        arguments[#arguments + 1] = LONG
        return rctx[method](rctx, table.unpack(arguments))
    end
    local clock = clocks[self.id] or { now = 0, last = 0, deadlines = {} }
    local deadline = clock.last + 1
    clocks[self.id], clock.last, clock.deadlines[deadline] = clock, deadline, true
    arguments[#arguments + 1] = (deadline - clock.now) * TICK_SECONDS
    local first, second = self:hold(rctx[method], rctx, table.unpack(arguments))
    clock.deadlines[deadline] = nil
    if first == true or second == true then
        clock.now = deadline
        for other in pairs(clock.deadlines) do
            if other < deadline then self:note("timeout out of order") end
        end
    end
    if not next(clock.deadlines) then clocks[self.id] = nil end
    return first, second
end

function Trace:enqueue(req, handles)
    self.rctx:enqueue(req, handles)
    differences.on_enqueue_without_wait(self)
    for _, handle in ipairs(type(handles) == "table" and handles or { handles }) do self:track(req, handle) end
end

-- Returns whether the handle was idle.
function Trace:track(req, handle)
    differences.on_enqueue(self.id, req, self.targets[handle + 1])
    if not self.handles:enqueue(handle) then return false end
    table.insert(self.queued, { target = self.targets[handle + 1], address = address_of(req) })
    return true
end

-- Performs `wait`, which has either a handle, or a count and a mode.
function Trace:perform(wait, method, ...)
    if differences.skips_wait(self.id, self.handles, wait) then return nil end
    differences.on_wait(self, wait)
    self.queued, self.has_waited = {}, true
    -- A wait may last until its timeout if no result can arrive.
    local timeout = wait.timeout == LONG and not self.handles:expects_more() and SHORT or wait.timeout
    local arrived = self.handles:send()
    waiting[self] = wait
    local value, is_late = self:call_wait(method, timeout, ...)
    waiting[self] = nil
    self.handles:count(wait, arrived, value)
    self.had_early_result = #arrived > 0 and wait.count ~= 0 and not is_late
    differences.on_wait_over(self, wait.count and value < wait.count and not is_late)
    self:response(method, value, is_late)
    return value, is_late
end

function Trace:enqueue_and_wait(req, handle, timeout)
    local was_idle = self:track(req, handle)
    local res, is_late = self:perform({ handle = handle, timeout = timeout }, "enqueue_and_wait", req, handle)
    -- If the wait was skipped, the request must still be queued.
    if was_idle and self.handles.states[handle] == "queued" then self.rctx:enqueue(req, handle) end
    return res, is_late
end

function Trace:wait_handle(handle, timeout)
    if self.handles.states[handle] then return self:perform({ handle = handle, timeout = timeout }, "wait_handle", handle) end
    self:note("value", "wait_handle without a request", (pcall(self.rctx.wait_handle, self.rctx, handle)))
end

function Trace:wait_cond(count, mode, timeout)
    self:perform({ count = count, mode = mode, timeout = timeout }, "wait_cond", count, mode)
end

function Trace:sleep()
    self:note("value", "sleep", (self:call_wait("sleep", SHORT)))
end

function Trace:internal(req)
    differences.on_enqueue(self.id, req, "store")
    local res = self:hold(mcp.internal, req)
    self:response("internal", res)
    return res
end

function Trace:read_store(req, handle)
    return self:hold(self.enqueue_and_wait, self, req, handle)
end

-- Serves the driver's own listener. A `get` reports the overdue waits of this worker, and a `set` fills the embedded store.
function serve_driver(req)
    if req:command() == mcp.CMD_SET then return mcp.internal(req) end
    step()
    for trace, wait in pairs(req:key() == "overdue" and waiting or {}) do
        if trace.handles:is_overdue(wait) then trace:note("overdue") end
    end
    return "END\r\n"
end

-- Returns `object` once `mutator` has filled it, or `fallback` if the mutator refuses its arguments.
function filled(fallback, mutator, object, ...)
    write_note("", "", "edit", address_of(object))
    if mutator(object, ...) == false then return fallback end
    return object
end

-- Defines the proxy's two entry points. `pool_ports` lists the label and the port of each pool's backends.
function configure(client_protocol, has_io_thread, pool_ports)
    function mcp_config_pools()
        mcp.add_stat(1, "statements")
        mcp.add_stat(2, "callbacks")
        local pools = {}
        for name, members in pairs(pool_ports) do
            -- A backend that is marked bad fails at once only on the worker's own thread.
            local is_bad = name == "refused" or name == "down"
            local protocol = name == "p5" and "memcache" or client_protocol  -- Redis seeds reach this pool through a bridge.
            local backends = {}
            for i, member in ipairs(members) do
                backends[i] = mcp.backend({ label = member[1], host = "127.0.0.1", port = member[2], protocol = protocol,
                    down = name == "down" or nil, failurelimit = is_bad and 1 or 1000, retrywaittime = LONG,
                    connecttimeout = LONG, readtimeout = LONG })
            end
            pools[name] = mcp.pool(backends, { protocol = protocol, iothread = has_io_thread and not is_bad })
        end
        -- memcached may crash if it collects an unused pool of the I/O thread.
        if COLLECTOR == "default" then differences.kept_pools[pools] = true end
        return pools
    end

    function mcp_config_routes(pools)
        inspect_key = mcp.req_inspector_new({ t = "sepkey", pos = 2 }, { t = "sepkey", map = { a = 1, b = "two" } },
            { t = "keybegin", str = "/a" }, { t = "keyis", str = "/b/k1zz" })
        bucket = mcp.ratelim_tbf({ limit = 1000000 })
        define_tools(pools)
        define_routes(pools)
        mcp.attach(mcp.CMD_GET, serve_driver, "driver")
        mcp.attach(mcp.CMD_SET, serve_driver, "driver")
        write_note("", "", "loaded")
    end
end
