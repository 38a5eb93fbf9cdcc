-- `start` runs the client's script.
-- luacheck: read globals api body given, ignore 211/start

local function start()
  if given then return (body(unpack(given))) end
  return (body(api, api))
end
