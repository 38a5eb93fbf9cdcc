-- `api` is the client's `redis` table. Its set_repl only checks the arguments, because a write that is missing from a
-- server's append-only file would come undone under its new version.
-- luacheck: read globals try, ignore 211

local methods = setmetatable({pcall = try, call = function(...)
  local reply = try(...)
  if type(reply) == 'table' and reply.err then error(reply) end
  return reply
end, set_repl = function(...)
  redis.set_repl(...)
  redis.set_repl(redis.REPL_ALL)
end}, {__index = redis})
local api = setmetatable({}, {__index = methods, __newindex = redis, __metatable = false})
local given
