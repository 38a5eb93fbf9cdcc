-- Returns how many of ARGV[2] databases from number ARGV[1] on exist. CONFIG may be forbidden.

for count = tonumber(ARGV[2]), 2, -1 do
  if not redis.pcall('SELECT', ARGV[1] + count - 1).err then
    return count
  end
end
return 1
