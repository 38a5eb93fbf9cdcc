-- Each example below stands alone. README.md explains the comments.

-- Example: A hash tag keeps related keys on one server.
-- pools:
local servers = { mcp.backend("one", "127.0.0.1", 11311), mcp.backend("two", "127.0.0.1", 11312) }
return mcp.pool(servers, {
    seed = "users",        -- Another seed places keys differently.
    filter = "tags",       -- Only the text between the braces is hashed, so
    filter_conf = "{}",    -- {42}name and {42}mail live on the same server.
})
-- send: ms {42}name 1\r\nx\r\nms {42}mail 1\r\ny\r\n
-- answer: HD\r\nHD\r\n
-- send: get {42}name {42}mail\r\n
-- answer: VALUE {42}name 0 1\r\nx\r\nVALUE {42}mail 0 1\r\ny\r\nEND\r\n

-- Example: This pool places keys as twemproxy does with ketama and md5.
-- pools:
local servers = { mcp.backend("one", "127.0.0.1", 11311), mcp.backend("two", "127.0.0.1", 11312) }
return mcp.pool(servers, { dist = mcp.dist_ring_hash, omode = "twemproxy", hash = mcp.dist_ring_hash.hash })
-- send: mg k v\r\n
-- answer: EN\r\n

-- Example: Two pools place keys differently on the same servers.
function mcp_config_pools()
    local servers = { mcp.backend("one", "127.0.0.1", 11311), mcp.backend("two", "127.0.0.1", 11312) }
    return {
        ring = mcp.pool(servers, { dist = mcp.dist_ring_hash, omode = "ketama", obuckets = 120, iothread = true }),
        jump = mcp.pool(servers, { dist = mcp.dist_jump_hash, hash = mcp.hash_xxhash, beprefix = "own" }),
    }
end

function mcp_config_routes(pools)
    local fgen = mcp.funcgen_new()
    local ring, jump = fgen:new_handle(pools.ring), fgen:new_handle(pools.jump)
    fgen:ready({ n = "choose", f = function(rctx)
        return function(req)
            return rctx:enqueue_and_wait(req, req:key() == "jump" and jump or ring)
        end
    end })
    mcp.attach(mcp.CMD_ANY_STORAGE, fgen)
end
-- send: set jump 0 0 1\r\nx\r\nmg jump v\r\nmg k v\r\n
-- answer: STORED\r\nVA 1\r\nx\r\nEN\r\n

-- Example: A filter needs filter_conf.
-- pools:
return mcp.pool({ mcp.backend("one", "127.0.0.1", 11311) }, { filter = "stop" })
-- fails: hash filter requires 'filter_conf' string

-- Example: wide_gets sends a backend all its keys in one get.
-- pools:
return mcp.pool({ mcp.backend("one", "127.0.0.1", 11311) }, { wide_gets = true })
-- send: set a 0 0 1\r\nx\r\nset b 0 0 1\r\ny\r\nget a no b\r\n
-- answer: STORED\r\nSTORED\r\nVALUE a 0 1\r\nx\r\nVALUE b 0 1\r\ny\r\nEND\r\n

-- Example: kvferry has twemproxy's hashes and distributions.
-- routes:
local hashes = {
    mcp.hash_one_at_a_time, mcp.hash_md5, mcp.hash_crc16, mcp.hash_crc32, mcp.hash_crc32a, mcp.hash_fnv1_64,
    mcp.hash_fnv1a_64, mcp.hash_fnv1_32, mcp.hash_fnv1a_32, mcp.hash_hsieh, mcp.hash_murmur, mcp.hash_jenkins,
}
-- Only Redis pools accept these.
local distributions = { mcp.dist_ketama, mcp.dist_modula, mcp.dist_random, mcp.dist_rendezvous }
mcp.attach(mcp.CMD_MG, function() return "HD s" .. #hashes + #distributions .. "\r\n" end)
-- send: mg k\r\n
-- answer: HD s16\r\n
