-- Replaces body.lua if the code names setfenv, _G, getfenv, loadstring or load, or assigns to `redis` or `server`.
-- luacheck: ignore 211 212 214 431

local body = function(redis, server, _G, getfenv, loadstring, load, getmetatable, setmetatable, ...)
  local kvferry_api, kvferry_globals = redis, _G
  local kvferry_result = (function(...)
    K_CODE()
  end)(...)
  -- A server refuses such an assignment at once.
  if redis ~= kvferry_api or server ~= kvferry_api or _G ~= kvferry_globals then
    error({err = 'ERR Attempt to modify a readonly table'})
  end
  return kvferry_result
end

-- setfenv could replace the globals of the wrapper.
local redis, _G, KEYS, ARGV, cmsgpack, math, string, table = redis, _G, KEYS, ARGV, cmsgpack, math, string, table
local error, ipairs, next, pairs, pcall, select, type, unpack = error, ipairs, next, pairs, pcall, select, type, unpack
local getmetatable, loadstring, setmetatable, tonumber, tostring = getmetatable, loadstring, setmetatable, tonumber, tostring
