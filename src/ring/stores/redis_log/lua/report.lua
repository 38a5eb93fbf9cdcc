-- Returns the report. Lua cannot find the records of undeclared keys, so it stores commands that name them in
-- kvf:pending. If the writes are too large to report, that value names all written keys, and replaces the calls.
-- It also names them all if the script declares many keys, because those get no version in advance.
-- luacheck: read globals bytes guessed keys mode result terms, globals count log report written

if mode == 'unordered' then return result end
local copies = bytes > K_BYTES_MAX
if #keys >= K_LISTED_KEYS_MIN then
  for i = 1, guessed and #keys or 0 do written[keys[i]] = true end
elseif not copies then
  for i = 1, #keys do
    if written[keys[i]] then written[keys[i]] = nil end
  end
end
if guessed or next(written) then
  local database = terms:match('^%d+', K_DATABASE_AT)
  local pending = {terms:sub(K_FIELD_BYTES + 1, K_DATABASE_AT - 1), database == '0' and '' or
    '*2\r\n$6\r\nSELECT\r\n$' .. #database .. '\r\n' .. database .. '\r\n'}
  for key in pairs(written) do
    pending[#pending + 1] = ('*2\r\n$3\r\nDEL\r\n$%d\r\n'):format(#key) .. key .. '\r\n'
  end
  for i = 1, guessed and #guessed or 0 do
    pending[#pending + 1] = '*' .. #guessed[i] .. '\r\n'
    for _, word in ipairs(guessed[i]) do pending[#pending + 1] = '$' .. #word .. '\r\n' .. word .. '\r\n' end
  end
  pending, log[1] = table.concat(pending), K_PENDING_STORED
  redis.call('SELECT', 'K_VERSIONS')
  if type(redis.pcall('HSET', 'kvf:pending', terms:sub(1, K_FIELD_BYTES), pending)) == 'table' then
    redis.pcall('DEL', 'kvf:staging')
    redis.pcall('HSET', 'kvf:pending', terms:sub(1, K_FIELD_BYTES), pending)
  end
  if copies then log, report, count = {K_PENDING_REPLACES_CALLS, 0, log[3], pending}, {false}, 4 end
end
for i = count + 1, 7 do log[i] = nil end
log[2] = #report - 1
report[1] = cmsgpack.pack(log)
report[#report + 1] = result
return report
