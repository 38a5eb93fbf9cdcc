-- It follows load.lua as the function `load`, and runs that for the keys from ARGV[11] on, until their contents have ARGV[10]
-- bytes, with the same 32 more for each element. The reply has one element for each key, which is 0 for an error.

local arguments, room, replies = {unpack(ARGV, 1, 9)}, tonumber(ARGV[10]), {}
for i = 11, #ARGV do
  arguments[3] = ARGV[i]
  local has_run, reply = pcall(load, arguments)
  replies[i - 10] = has_run and reply or 0
  local content = has_run and reply[3] or ''
  for _, word in ipairs(type(content) == 'table' and content or {content}) do room = room - #word - 32 end
  if room <= 0 then break end
end
return replies
