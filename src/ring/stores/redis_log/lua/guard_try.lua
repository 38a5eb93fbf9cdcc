-- `try` is the client's redis.pcall for Wrapper::Guard.
-- luacheck: read globals intercept run, ignore 211/try

K_INTERCEPT()
local function try(...) return intercept(string.lower(tostring((...))), ...) or run(...) end
