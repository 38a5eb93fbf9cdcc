-- Returns the earliest expiry time of the hash and of the fields that `words` names; see needs_field_expiry(). It returns false
-- if Lua would round that time. A command on the whole hash, and HSETEX on one with an expiry time, need the hash to exist,
-- which it does at least as long as any one field.
-- luacheck: read globals run, ignore 211/earliest

local function earliest(words)
  local time, at = run('PEXPIRETIME', words[2]), 3
  if type(time) ~= 'number' then return false end
  local command, fields = words[1]:lower(), {}
  if command:byte() == ('h'):byte() then
    while words[at] and tostring(words[at]):lower() ~= 'fields' do at = at + 1 end
    for i = at + 2, #words, command == 'hsetex' and 2 or 1 do fields[#fields + 1] = words[i] end
  end
  if (not fields[1] or command == 'hsetex' and time >= 0) and run('TYPE', words[2]).ok == 'hash' then
    fields[#fields + 1] = run('HRANDFIELD', words[2]) or nil
  end
  for _, field in ipairs(fields) do
    local own = run('HPEXPIRETIME', words[2], 'FIELDS', 1, field)[1] or K_PERSISTENT
    -- In the millisecond of its expiry, a field has no time any more, but other commands still find it.
    if own == K_ABSENT and run('HEXISTS', words[2], field) == 1 then own = 1 end
    if own >= 0 and (time == K_PERSISTENT or own < time) then time = own end
  end
  return time < 2 ^ 53 and time
end
