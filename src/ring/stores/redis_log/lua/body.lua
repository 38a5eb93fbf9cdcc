-- The client's code. The parameters hide each global through which it could reach the server's own `redis` table.
-- luacheck: ignore 211/body 212 431

local body = function(redis, server, ...)
  K_CODE()
end
