-- Returns the state key of each database in ARGV, or an empty string where there is none.

local states = {}
for i, database in ipairs(ARGV) do
  local state = not redis.pcall('SELECT', database).err and redis.pcall('GET', 'kvf:state')
  states[i] = type(state) == 'string' and state or ''
end
return states
