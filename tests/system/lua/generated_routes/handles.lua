-- Follows the handles of one request, so that the harness knows which results a wait may count. A handle's state is nil,
-- "queued", "sent" or "counted". An error that a wait has passed over may or may not be counted again, so its state is "passed".

local Handles = {}
Handles.__index = Handles

HANDLE_MAX = 4

function new_handles(rctx)
    return setmetatable({ rctx = rctx, states = {} }, Handles)
end

function wait_counts(wait, handle, class)
    if wait.handle then return handle == wait.handle end
    return wait.mode == mcp.WAIT_ANY or class == mcp.RES_GOOD or class == mcp.RES_OK and wait.mode ~= mcp.WAIT_GOOD
end

-- Returns the class of a result that has arrived and has not been counted, or nil.
function Handles:uncounted_class(handle)
    local state = self.states[handle]
    return (state == "sent" or state == "passed") and select(2, self.rctx:result(handle)) or nil
end

function Handles:has_in_flight()
    for handle, state in pairs(self.states) do
        if state == "sent" and not self.rctx:result(handle) then return true end
    end
    return false
end

function Handles:has_state(state, first_handle)
    for handle = first_handle or 0, HANDLE_MAX do
        if self.states[handle] == state then return true end
    end
    return false
end

function Handles:expects_more()
    return self:has_state("queued") or self:has_in_flight()
end

-- Returns whether the handle was idle.
function Handles:enqueue(handle)
    local was_idle = not self.states[handle]
    if was_idle then self.states[handle] = "queued" end
    return was_idle
end

-- Marks the start of a wait, and returns the handles whose results have arrived before it.
function Handles:send()
    local arrived = {}
    for handle = 0, HANDLE_MAX do
        if self:uncounted_class(handle) then arrived[#arrived + 1] = handle end
        if self.states[handle] == "queued" then self.states[handle] = "sent" end
    end
    return arrived
end

-- Marks the end of a wait that has returned `value`. The wait has counted the results in `arrived` first.
function Handles:count(wait, arrived, value)
    local left = wait.count and value or value and value == self.rctx:result(wait.handle) and 1 or 0
    local candidates = { table.unpack(arrived) }
    for handle = 0, HANDLE_MAX do candidates[#candidates + 1] = handle end
    for _, handle in ipairs(candidates) do
        local class = self:uncounted_class(handle)
        if class and left > 0 and wait_counts(wait, handle, class) then
            self.states[handle], left = "counted", left - 1
        elseif class == mcp.RES_ANY then
            self.states[handle] = "passed"
        end
    end
end

-- Returns whether the results that have arrived should already have ended `wait`. It ignores errors.
function Handles:is_overdue(wait)
    local countable = 0
    for handle, state in pairs(self.states) do
        local class = state == "sent" and self:uncounted_class(handle)
        if class and class ~= mcp.RES_ANY and wait_counts(wait, handle, class) then countable = countable + 1 end
    end
    return countable >= (wait.count or 1)
end
