-- `intercept` keeps a script in its database. It returns the reply to a call that must not reach the server.
-- luacheck: read globals run terms, ignore 211/intercept

local barred = {select = true, swapdb = true, flushall = true, flushdb = true, move = true, migrate = true}
local function intercept(command, ...)
  -- A server may compare a name or an option only up to a zero byte.
  if string.find(command, '%z') then return run('') end
  if command == 'pubsub' then
    return {err = 'ERR kvferry: a script on a ring cannot count subscribers, because they are ' ..
      'on all nodes; send PUBSUB from the client'}
  end
  if command == 'select' and tostring((select(2, ...))) == terms:match('^%d+', K_DATABASE_AT) then return {ok = 'OK'} end
  local is_barred = barred[command]
  for i = 4, command == 'copy' and select('#', ...) or 0 do
    is_barred = is_barred or string.match(string.lower(tostring((select(i, ...)))), '^%Z*') == 'db'
  end
  return is_barred and {err = 'ERR kvferry: a script on a ring cannot flush or leave its database, so it ' ..
    'cannot call ' .. command:upper() .. ' in this way; send the command from the client'}
end
