-- Reads the values of KEYS in turn, so that the node can hash their content, and stops after about `budget` bytes. If
-- `position` is not empty, the script continues the first key from that position; `old_kind` is the type that the key had in
-- the previous call. A value that may not fit into the remaining budget is left for the next call.
--
-- The reply has one element for each key that the script has reached. For a short string, the element is the value. For any
-- other key, it is an array of five elements: the type; the estimated memory; the length, or -1 if the value cannot be read in
-- pieces; the next position, which is empty after the last piece; and the pieces.
--
-- The pieces include the key's metadata, in the forms that PieceDigest (ring/stores/values.h) takes. On a server that can expire
-- single fields, a hash has the type `expiring_hash`.

local position, old_kind, budget, memory_max, step_max = ARGV[1], ARGV[2], tonumber(ARGV[3]), tonumber(ARGV[4]), tonumber(ARGV[5])
local call, room = redis.call, budget
local commands = {string = {'STRLEN', 'GETRANGE'}, list = {'LLEN', 'LRANGE'}, set = {'SCARD', 'SSCAN'},
  hash = {'HLEN', 'HSCAN'}, expiring_hash = {'HLEN', 'HSCAN'}, zset = {'ZCARD', 'ZRANGE'}, stream = {'XLEN', 'XRANGE'}}
-- The server's time grows with the number of strings in a reply too, so each string counts as this many extra bytes.
local word_bytes = 48
-- MEMORY USAGE examines at most this many elements of a large value. Examining all would block the server, and the default of
-- five samples can give an estimate that is far too large.
local samples_max = 20000
-- Each LRANGE walks the list up to its first element, so a long list is read with only about this many LRANGE calls.
local list_steps = 8192
-- One HPEXPIRETIME names at most this many fields, because Lua limits the number of arguments.
local fields_max = 1000
-- Lua rounds larger integers, and a copy of a stream caps its delivery counts at this number.
local exact_count_max = 2 ^ 53

local function may_run(...)
  local is_known, is_allowed = pcall(redis.acl_check_cmd, ...)
  return is_known and is_allowed
end

local function size_of(value)
  if type(value) == 'string' then return #value + word_bytes end
  local size = word_bytes
  for i = 1, #value do size = size + size_of(value[i]) end
  return size
end

local function by_name(words)
  local values = {}
  for i = 1, #words, 2 do values[words[i]] = words[i + 1] end
  return values
end

-- Turns the pairs of HSCAN into triples that end with the field's expiry time, and drops the fields that have expired.
local function with_field_times(key, words)
  local triples = {}
  for first = 1, #words, 2 * fields_max do
    local names = {}
    for at = first, math.min(#words, first + 2 * fields_max - 1), 2 do names[#names + 1] = words[at] end
    for i, time in ipairs(call('HPEXPIRETIME', key, 'FIELDS', #names, unpack(names))) do
      if time ~= -2 then
        local at = #triples
        triples[at + 1], triples[at + 2], triples[at + 3] = names[i], words[first + 2 * i - 1], ('%.0f'):format(time)
      end
    end
  end
  return triples
end

-- Returns a piece of a stream's metadata, and the next position. The position holds the number of a consumer group and the id
-- of its last pending entry that was read. Group 0 stands for the stream itself.
--
-- The piece leaves out what healthy replicas do not share. Each server has its own idle times and its own way to count the
-- entries that a group has read, and a restart drops a consumer that has never received an entry.
local streams = {}
local function read_groups(key, from, count)
  streams[key] = streams[key] or by_name(call('XINFO', 'STREAM', key, 'FULL', 'COUNT', 1))
  local stream, turn, id = streams[key], from:match('g(%d+) (.*)')
  local words, page = {}, {}
  local function add(text, deliveries)
    words[#words + 1] = text
    words[#words + 1] = ('%.0f'):format(math.min(deliveries, exact_count_max))
  end
  turn = tonumber(turn)
  if turn == 0 then
    add(stream['last-generated-id'], 0)
  elseif stream.groups[turn] then
    local group = by_name(stream.groups[turn])
    local name = #group.name .. ' ' .. group.name
    if id == '' then add(name .. ' ' .. group['last-delivered-id'], 0) end
    page = call('XPENDING', key, group.name, id == '' and '-' or '(' .. id, '+', count)
    for _, entry in ipairs(page) do add(name .. ' ' .. entry[1] .. ' ' .. entry[2], entry[4]) end
  end
  if #page == count then return words, 'g' .. turn .. ' ' .. page[count][1] end
  return words, turn < #stream.groups and 'g' .. turn + 1 .. ' '
end

-- Returns about `count` elements of `key` from the position `from`, and the next position, which is false at the value's end.
local function read(key, kind, length, from, count)
  local command = commands[kind][2]
  if command == 'SSCAN' or command == 'HSCAN' then
    local page = call(command, key, from, 'COUNT', count)
    return kind == 'expiring_hash' and with_field_times(key, page[2]) or page[2], page[1] ~= '0' and page[1]
  elseif kind == 'stream' and from:sub(1, 1) == 'g' then
    return read_groups(key, from, count)
  elseif kind == 'stream' then
    local entries = call(command, key, from, '+', 'COUNT', count)
    if #entries == count then return entries, '(' .. entries[count][1] end
    return entries, may_run('XINFO', 'STREAM', key) and may_run('XPENDING', key, '') and 'g0 '
  end
  local last = ('%d'):format(from + count - 1)
  local piece = kind == 'zset' and call(command, key, from, last, 'WITHSCORES') or call(command, key, from, last)
  return piece, last + 1 < length and ('%d'):format(last + 1)
end

-- Reads pieces of `key` from the position `from` until the budget is used up. The first read of a collection takes one element,
-- and later reads grow only up to a limit, because an element's size is unknown until it has been read.
local function read_pieces(key, kind, length, from)
  local pieces, count = {}, kind == 'string' and budget or 1
  local count_max = math.max(step_max, kind == 'list' and math.floor(length / list_steps) or 0)
  repeat
    pieces[#pieces + 1], from = read(key, kind, length, from, count)
    local size = size_of(pieces[#pieces])
    room = room - size
    count = math.min(4 * count, count_max, math.ceil(room * count / size))
  until not from or room <= 0
  return from or '', pieces
end

local function memory_of(key) return call('MEMORY', 'USAGE', key) or 0 end

local function visit(key, from)
  local kind = call('TYPE', key).ok
  local memory, names = memory_of(key), commands[kind]
  if not (names and may_run(names[1], key) and may_run(names[2], key, '0', '0')) then return {kind, memory, -1, '', {}} end
  local length = call(names[1], key)
  if kind == 'hash' and may_run('HPEXPIRETIME', key, 'FIELDS', '1', '') then kind = 'expiring_hash' end
  if from ~= '' then
    if kind ~= old_kind then return {kind, memory, length, '', {}} end
  elseif memory > room then
    room = 0
    if memory > memory_max then memory = call('MEMORY', 'USAGE', key, 'SAMPLES', samples_max) end
    return {kind, memory, length, memory > memory_max and '' or '0', {}}
  end
  return {kind, memory, length, read_pieces(key, kind, length, from == '' and '0' or from)}
end

-- One MGET reads the first keys, as many as fit into the budget together. MGET gives false for a key that is not a string.
local keys, count, memory = KEYS, 0, 0
while position == '' and count < #keys do
  memory = memory + memory_of(keys[count + 1])
  if memory > budget then break end
  count = count + 1
end
local strings, replies = count > 0 and call('MGET', unpack(keys, 1, count)) or {}, {}
for i = 1, #keys do
  local value = strings[i]
  if value then room = room - #value - word_bytes end
  replies[i] = value or visit(keys[i], i == 1 and position or '')
  if room <= 0 then break end
end
return replies
