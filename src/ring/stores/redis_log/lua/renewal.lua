-- A script of its own, which precedes a command that may renew KEYS[1]. It restates a key that expires before ARGV[1].
-- luacheck: read globals restate

local run = redis.pcall
local expiry = run('PEXPIRETIME', KEYS[1])
K_RESTATE()
return type(expiry) == 'number' and expiry >= 0 and expiry < tonumber(ARGV[1]) and restate(KEYS[1], ARGV[2] == '!')
