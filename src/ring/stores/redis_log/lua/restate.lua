-- Returns a command that gives `key` its present value, or false if that is large; see LogWork::has_distant_followers.
-- luacheck: read globals run, ignore 211/restate

local function restate(key)
  local is_string = run('TYPE', key).ok == 'string'
  local size = is_string and run('STRLEN', key) or run('MEMORY', 'USAGE', key)
  local value = type(size) == 'number' and size <= K_RESTATED_BYTES_MAX and run(is_string and 'GET' or 'DUMP', key)
  return type(value) == 'string' and (is_string and {'SET', key, value, 'KEEPTTL'} or {'RESTORE', key, '0', value})
end
