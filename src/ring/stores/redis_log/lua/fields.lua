-- A script of its own, which precedes a command that depends on the expiry of hash fields. ARGV has that command.
-- luacheck: read globals earliest, ignore 211/run

local run = redis.pcall
K_EARLIEST()
return earliest(ARGV)
