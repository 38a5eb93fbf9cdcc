-- A script in front of a ring: clients named "billing" get a safe quorum, and all others get the node's consistency levels.
--
--   kvferry -c examples/ring/embedded.yml

function mcp_config_pools()
    return mcp.ring("dyn_o_mite")
end

function mcp_config_routes(ring)
    local fgen = mcp.funcgen_new()
    local usual = fgen:new_handle(ring)
    local safe = fgen:new_handle(ring, { read = "dc_safe_quorum", write = "dc_safe_quorum" })
    fgen:ready({
        n = "levels",
        f = function(rctx)
            return function(req)
                return rctx:enqueue_and_wait(req, rctx:client_name() == "billing" and safe or usual)
            end
        end,
    })
    mcp.attach(mcp.RESP_ANY, fgen)
end
