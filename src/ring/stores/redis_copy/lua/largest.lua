-- Finds the key whose second copy needs most memory. ARGV[1] is the factor for a value that travels as a DUMP, and each key has
-- its database and name. The reply has the key's position from 0, its size, and the memory for the copy.

local in_pieces, largest = {string = 1, list = 1, set = 1, hash = 1, zset = 1}, {0, 0, 0}
for i = 2, #ARGV, 2 do
  redis.call('SELECT', ARGV[i])
  local size = redis.call('MEMORY', 'USAGE', ARGV[i + 1], 'SAMPLES', 32) or 0
  local need = size * (in_pieces[redis.call('TYPE', ARGV[i + 1]).ok] or ARGV[1])
  if need > largest[3] then largest = {i / 2 - 1, size, need} end
end
return largest
