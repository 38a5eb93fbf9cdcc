-- Each example below stands alone. README.md explains the comments.

-- Example: proxy_arg becomes mcp.start_arg.
-- start: proxy_arg=zone_east:verbose
function mcp_config_pools()
    assert(mcp.start_arg.zone == "east" and mcp.start_arg.verbose == true)
end

function mcp_config_routes()
    mcp.attach(mcp.CMD_MG, function() return "SERVER_ERROR zone " .. mcp.start_arg.zone .. "\r\n" end)
end
-- send: mg k\r\n
-- answer: SERVER_ERROR zone east\r\n

-- Example: A backend without a port fails the load.
-- fails: Failed to execute mcp_config_pools
function mcp_config_pools()
    return { main = mcp.pool({ mcp.backend({ label = "one", host = "127.0.0.1" }) }) }
end

function mcp_config_routes(pools)
end

-- Example: mcp_config_pools cannot pass a function to the workers.
-- fails: unhandled data type in configuration table at .hooks.on_miss
function mcp_config_pools()
    return { limit = 10, hooks = { on_miss = function() end } }
end

function mcp_config_routes(config)
end

-- Example: Cron functions log, and request a reload.
function mcp_config_pools()
    local ticks = 0
    mcp.register_cron("tick", { every = 1, func = function()
        ticks = ticks + 1
        mcp.log("tick " .. ticks)
    end })
    mcp.register_cron("look", { every = 3600, func = function()
        local list = io.open("/etc/servers.list") -- A real script would compare its content.
        if list then
            list:close()
            mcp.schedule_config_reload()
        end
    end })
end

function mcp_config_routes()
end
-- watch: proxyuser
-- line: msg=tick 
-- stat: - proxy_config_cron_fails 0
