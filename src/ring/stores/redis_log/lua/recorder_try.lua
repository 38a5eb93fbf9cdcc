-- `try` is the client's redis.pcall for Wrapper::Recorder. Common commands take a short way here.
--
-- K_KINDS is an expression in `command`. It is 0 for a command that writes no key, and false for one that needs the
-- general way. A write of one key has 1 + its probe + K_RULE_FACTOR * its ExpiryRule.
-- luacheck: read globals exact make_general mode record run spell, globals general written, ignore 211/try 211/command

local function try(...)
  local command, key = ...
  local kind = mode == 'free' and (K_KINDS)
  if kind == 0 then return run(...) end
  local before = kind and written[key]
  if not before and not (kind and type(key) == 'string' and key:byte() ~= K_MARK_BYTE) then
    general = general or make_general()
    return general(...)
  end
  local words, probe = {...}, (kind - 1) % K_RULE_FACTOR
  local rule = (kind - 1 - probe) / K_RULE_FACTOR
  local size, has_changed = spell(words, select('#', ...))
  if not size then return run(...) end
  if rule == K_RULE_IRRELEVANT then
    before = K_PERSISTENT
  elseif not before or before == true then
    before = exact(run('PEXPIRETIME', key))
  end
  local reply, found
  if has_changed then
    reply, found = record(words, size, before, probe, unpack(words))
  else
    reply, found = record(words, size, before, probe, ...)
  end
  if found == nil then return reply end
  if probe == K_PROBE_EXPIRY_TIME then
    written[key] = found or true
  elseif before == K_ABSENT then
    written[key] = rule == K_RULE_CREATES and K_PERSISTENT or true
  else
    written[key] = (rule == K_RULE_KEEPS or rule == K_RULE_CREATES) and before or true
  end
  return reply
end
