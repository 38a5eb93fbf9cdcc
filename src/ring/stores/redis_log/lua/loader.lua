-- Runs the last argument but one if the last argument compiles. A server caches neither of them.
-- Code with a stray `end` could leave `body`, so the client's code must first compile alone.

local code, text = table.remove(ARGV), table.remove(ARGV)
local chunk, problem = loadstring(code, '@user_script')
if chunk then chunk, problem = loadstring(text, '@user_script') end
if not chunk then return {err = 'ERR Error compiling script (new function): ' .. problem} end
return chunk()
