-- Each example below stands alone. README.md explains the comments.

-- Example: Each worker has its own token bucket.
-- routes:
local bucket = mcp.ratelim_tbf({ limit = 3, fillrate = 1, tickrate = 60000 })
mcp.attach(mcp.CMD_MG, function(req)
    return bucket(1) and "EN\r\n" or "SERVER_ERROR too many requests\r\n"
end)
-- send: mg k\r\nmg k\r\nmg k\r\n
-- answer: EN\r\nEN\r\nSERVER_ERROR too many requests\r\n

-- Example: All workers share one token bucket.
function mcp_config_pools()
    return { bucket = mcp.ratelim_global_tbf({ limit = 2, fillrate = 1, tickrate = 60000 }) }
end

function mcp_config_routes(config)
    mcp.attach(mcp.CMD_MG, function(req)
        return config.bucket(1) and "EN\r\n" or "SERVER_ERROR too many requests\r\n"
    end)
end
-- send: mg k\r\nmg k\r\n
-- answer: EN\r\nSERVER_ERROR too many requests\r\n

-- Example: The configuration limits concurrent requests and buffers.
-- pools:
mcp.active_req_limit(10000)        -- The workers divide this limit, and 0 disables it.
mcp.buffer_memory_limit(64 * 1024) -- This limit is in kilobytes.
return mcp.pool({ mcp.backend("one", "127.0.0.1", 11311) })
-- stat: proxy active_req_limit 10000
-- stat: proxy buffer_memory_limit 67108864

-- Example: A request beyond the limit gets an error.
function mcp_config_pools()
    mcp.active_req_limit(1)
end

function mcp_config_routes()
    local fgen = mcp.funcgen_new()
    fgen:ready({ n = "slow", f = function(rctx)
        return function(req)
            rctx:sleep(0.2)
            return "EN\r\n"
        end
    end })
    mcp.attach(mcp.CMD_MG, fgen)
end
-- send: mg k v\r\nmg k v\r\n
-- answer: EN\r\nSERVER_ERROR active request limit reached\r\n

-- Example: The instruction limit stops an endless loop.
function mcp_config_pools()
    mcp.vm_memory_limit(128 * 1024)
    mcp.run_memory_limit(16 * 1024)
    mcp.run_instruction_limit(1000000)
end

function mcp_config_routes()
    mcp.attach(mcp.CMD_MG, function(req)
        while req:key() == "endless" do
        end
        return "EN\r\n"
    end)
end
-- send: mg endless\r\nmg k v\r\n
-- answer: SERVER_ERROR lua failure\r\nEN\r\n
