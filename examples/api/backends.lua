-- Each example below stands alone. README.md explains the comments.

-- Example: The table form sets a backend's options.
-- pools:
local one = mcp.backend({
    label = "one",
    host = "127.0.0.1",
    port = 11311,
    connections = 2,
    readtimeout = 0.5,
    retrywaittime = 1,
})
return mcp.pool({ one })
-- send: mg k v\r\n
-- answer: EN\r\n

-- Example: These functions set the defaults for later backends.
-- pools:
mcp.backend_connect_timeout(1)
mcp.backend_read_timeout(0.25)
mcp.backend_failure_limit(5)
mcp.backend_retry_waittime(2)
mcp.backend_retry_timeout(2) -- This is the older name of the previous function.
mcp.backend_depth_limit(10000)
mcp.backend_flap_time(30)
mcp.backend_flap_backoff_ramp(2)
mcp.backend_flap_backoff_max(600)
mcp.backend_use_iothread(false)
mcp.tcp_keepalive(true)
mcp.luagc_ratio(2)
return mcp.pool({ mcp.backend("one", "127.0.0.1", 11311) })
-- send: mg k v\r\n
-- answer: EN\r\n

-- Example: Requests to a backend that is marked down fail at once.
-- pools:
return mcp.pool({ mcp.backend({ label = "gone", host = "127.0.0.1", port = 11311, down = true }) })
-- send: mg k v\r\n
-- answer: SERVER_ERROR backend failure\r\n

-- Example: A TLS backend fails if its server does not speak TLS.
-- pools:
mcp.init_tls()
-- The memcached on this port does not speak TLS.
local one = mcp.backend({ label = "b1", host = "127.0.0.1", port = 11311, tls = true })
return mcp.pool({ one })
-- send: mg k v\r\n
-- answer: SERVER_ERROR backend failure\r\n

-- Example: An unreadable certificate file fails the load.
-- fails: cannot run mcp.init_tls: cannot read '/no/such/ca.pem': No such file or directory
function mcp_config_pools()
    mcp.init_tls({ ca = "/no/such/ca.pem" })
end

function mcp_config_routes()
end

-- Example: backend_use_tls applies to the backends that are made after it.
-- pools:
mcp.init_tls()
mcp.backend_use_tls(true)
local secret = mcp.backend("secret", "127.0.0.1", 11311)
mcp.backend_use_tls(false)
local clear = mcp.backend("clear", "127.0.0.1", 11311)
return mcp.pool({ clear })
-- send: mg k v\r\n
-- answer: EN\r\n
