-- Each example below stands alone. README.md explains the comments.

-- Example: User counters appear in `stats proxy`.
-- pools:
mcp.stat_limit(2000)             -- The highest index is 1024 by default.
mcp.add_stat(1, "fallbacks")     -- `stats proxy` shows user_fallbacks, the sum over all workers.
mcp.add_stat(1500, "surprises")
return mcp.pool({ mcp.backend("one", "127.0.0.1", 11311) })
-- stat: proxy user_fallbacks 0

-- Example: A function increments a user counter.
function mcp_config_pools()
    mcp.add_stat(1, "reads")
end

function mcp_config_routes()
    mcp.attach(mcp.CMD_MG, function(req)
        mcp.stat(1, 1) -- The increment may be negative.
        return "EN\r\n"
    end)
end
-- send: mg k\r\nmg k\r\n
-- answer: EN\r\nEN\r\n
-- stat: proxy user_reads 2

-- Example: The configuration reads the server's statistics.
-- pools:
local general, settings = mcp.server_stats(), mcp.server_stats("settings")
assert(tonumber(general.pid) and settings.maxbytes)
return mcp.pool({ mcp.backend("one", "127.0.0.1", 11311) })
-- send: mg k v\r\n
-- answer: EN\r\n

-- Example: A function reads the clocks and logs a message.
-- function:
return function(req)
    local begin = mcp.time_mono_millis() -- This clock never jumps.
    local now = mcp.time_real_millis()   -- This one counts from 1970.
    assert(now > begin)
    mcp.log("saw " .. req:key())
    return rctx:enqueue_and_wait(req, a)
end
-- watch: proxyuser
-- send: mg k v\r\n
-- answer: EN\r\n
-- line: type=proxy_user msg=saw k

-- Example: A function logs its requests.
-- function:
return function(req)
    local res = rctx:enqueue_and_wait(req, a)
    mcp.log_req(req, res, "from example", rctx:cfd())
    mcp.log_reqsample(500, 0, true, req, res, "slow or failed")
    return res
end
-- watch: proxyreqs
-- send: mg k v\r\n
-- answer: EN\r\n
-- line: res=ok

-- Example: A backend logs its own requests.
-- pools:
return mcp.pool({ mcp.backend({
    label = "one",
    host = "127.0.0.1",
    port = 11311,
    log = { deadline = 100, rate = 1, errors = true, tag = "backend-one" },
}) })
-- watch: proxyreqs
-- send: mg k v\r\n
-- answer: EN\r\n
-- line: detail=backend-one
