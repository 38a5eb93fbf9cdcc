-- Each example below stands alone. README.md explains the comments.

-- Example: The prefix selects a route, and route_null answers the rest.
pools{
    main = { backends = { "127.0.0.1:11311" } },
    other = { backends = { "127.0.0.1:11312" } },
}
routes{
    map = {
        user = route_direct{ child = "main" },
        session = route_allsync{ children = { "main", "other" } },
    },
    default = route_null{},
}
-- send: set user/1 0 0 1\r\na\r\nset session/1 0 0 1\r\nb\r\nset what/1 0 0 1\r\nc\r\n
-- answer: STORED\r\nSTORED\r\nNOT_STORED\r\n
-- ask b: get user/1 session/1\r\n
-- answer: VALUE session/1 0 1\r\nb\r\nEND\r\n

-- Example: Backends have several forms, and pools form sets.
pools{
    set_zones = {
        east = { backends = { "127.0.0.1:11311 first" }, backend_options = { connections = 2 } },
        west = { backends = { { host = "127.0.0.1", port = 11312 } } },
    },
    gone = { backends = { "127.0.0.1:11311_down_" } },
}
routes{
    map = { gone = route_direct{ child = "gone" }, west = route_direct{ child = "set_zones_west" } },
    default = route_allsync{ children = "set_zones" },
}
-- send: set gone/1 0 0 1\r\na\r\nset west/1 0 0 1\r\nb\r\nset k 0 0 1\r\nc\r\n
-- answer: SERVER_ERROR backend failure\r\nSTORED\r\nSTORED\r\n
-- ask a: get west/1 k\r\n
-- answer: VALUE k 0 1\r\nc\r\nEND\r\n

-- Example: Routes are selected by an anchored prefix and by command.
pools{ a = { backends = { "127.0.0.1:11311" } }, b = { backends = { "127.0.0.1:11312" } } }
routes{
    conf = { mode = "anchor", start = "{", stop = "}" },
    map = { user = cmdmap{ set = route_direct{ child = "a" }, all = route_direct{ child = "b" } } },
    cmap = { mg = route_null{} },
    default = route_direct{ child = "internal" },
}
-- send: set {user}1 0 0 1\r\na\r\nget {user}1\r\nset user/1 0 0 1\r\nb\r\nget user/1\r\nmg user/1 v\r\n
-- answer: STORED\r\nEND\r\nSTORED\r\nVALUE user/1 0 1\r\nb\r\nEND\r\nEN\r\n
-- ask a: get {user}1\r\n
-- answer: VALUE {user}1 0 1\r\na\r\nEND\r\n

-- Example: An unknown child fails the load.
pools{ a = { backends = { "127.0.0.1:11311" } } }
routes{ default = route_failover{ children = { "a", "backup" } } }
-- fails: route_failover: children: there is no pool or set backup (pools: a; sets: none)

-- Example: Reads fail over between zones.
local_zone("west")
pools{
    set_zones = {
        east = { backends = { "127.0.0.1:11311" } },
        west = { backends = { "127.0.0.1:11312" } },
    },
}
routes{
    map = { any = route_zfailover{ children = "set_zones", stats = true } },
    default = route_failover{ children = "set_zones", miss = true, wait = 0.5 },
}
-- ask a: set any/1 0 0 1\r\na\r\n
-- answer: STORED\r\n
-- send: get any/1\r\nmg missing v\r\n
-- answer: VALUE any/1 0 1\r\na\r\nEND\r\nEN\r\n
-- stat: proxy user_any_retries 1

-- Example: Routes race, mirror or pick a random child.
pools{ a = { backends = { "127.0.0.1:11311" } }, b = { backends = { "127.0.0.1:11312" } } }
routes{
    map = {
        race = route_allfastest{ children = { "a", "b" }, miss = true },
        copy = route_allasync{ children = { "a", "b" } },
        shadow = route_split{ child_a = "a", child_b = "b" },
        dice = route_random{ children = { "a", "b" } },
    },
    default = route_direct{ child = "a" },
}
-- ask b: set race/1 0 0 1\r\nb\r\n
-- answer: STORED\r\n
-- send: get race/1\r\nms copy/1 1\r\nx\r\nset shadow/1 0 0 1\r\ny\r\nget dice/1\r\n
-- answer: VALUE race/1 0 1\r\nb\r\nEND\r\nNS\r\nSTORED\r\nEND\r\n

-- Example: A gutter pool stores items briefly while the main pool is down.
pools{ main = { backends = { "127.0.0.1:11311_down_" } }, gutter = { backends = { "127.0.0.1:11312" } } }
local fill = route_failover{ children = { "main", route_ttl{ child = "gutter", ttl = 10 } } }
routes{
    map = { user = cmdmap{ set = fill, ms = fill, all = route_failover{ children = { "main", "gutter" } } } },
}
-- send: ms user/1 1 T3600\r\nx\r\nmg user/1 t\r\n
-- answer: HD\r\nHD t10\r\n

-- Example: A prefix has a rate limit.
pools{ a = { backends = { "127.0.0.1:11311" } } }
routes{ map = { batch = route_ratelim{ child = "a", limit = 2, tickrate = 60000, stats = true } } }
-- send: set batch/1 0 0 1\r\nx\r\nget batch/1\r\n
-- answer: STORED\r\nEND\r\n
-- stat: proxy user_batch_limits 1

-- Example: A near cache serves a hit that the backend has lost, until a write invalidates it.
pools{ a = { backends = { "127.0.0.1:11311" } } }
routes{
    map = { hot = route_nearcache{ child = route_coalesce{ child = "a" }, ttl = 60, stats = true } },
    default = route_direct{ child = "a" },
}
-- send: set hot/1 5 0 1\r\nx\r\n
-- answer: STORED\r\n
-- send: get hot/1\r\n
-- answer: VALUE hot/1 5 1\r\nx\r\nEND\r\n
-- ask a: delete hot/1\r\n
-- answer: DELETED\r\n
-- send: mg hot/1 v f\r\ndelete hot/1\r\nget hot/1\r\n
-- answer: VA 1 f5\r\nx\r\nNOT_FOUND\r\nEND\r\n
-- stat: proxy user_hot_hits 1

-- Example: One file serves Redis and memcached clients.
pools{
    one = { protocol = "redis", cache = true, backends = { "127.0.0.1:6311" } },
    two = { protocol = "redis", cache = true, backends = { "127.0.0.1:6312" }, options = { databases = 4 } },
    items = { backends = { "127.0.0.1:11311" } },
}
routes{
    redis = true,
    conf = { mode = "prefix", stop = ":" },
    map = {
        cart = route_readwrite{ read = "one", write = route_allsync{ children = { "one", "two" }, ttl = 3600 } },
        log = cmdmap{ ["@read"] = route_null{}, all = route_split{ child_a = "one", child_b = "two", percent = 100, writes_only = true } },
    },
    default = route_failover{ children = { "one", "two" }, miss = true, ttl = 3600 },
}
routes{ map = { object = route_bridge{ child = "one" } }, default = route_direct{ child = "items" } }
-- redis: MSET cart:1 x log:1 y
-- reply: +OK\r\n
-- redis b: MGET cart:1 log:1
-- reply: *2\r\n$1\r\nx\r\n$1\r\ny\r\n
-- redis b: SET elsewhere z
-- reply: +OK\r\n
-- redis: MGET cart:1 log:1 elsewhere
-- reply: *3\r\n$1\r\nx\r\n$-1\r\n$1\r\nz\r\n
-- send: set k 0 0 1\r\nx\r\nset object/1 0 0 1\r\ny\r\n
-- answer: STORED\r\nSTORED\r\n
-- redis a: GET object/1
-- reply: $1\r\ny\r\n

-- Example: child_wrap makes one route for each pool of a set.
pools{
    set_zones = { east = { backends = { "127.0.0.1:11311" } }, west = { backends = { "127.0.0.1:11312" } } },
}
routes{ default = route_allsync{ children = route_ttl{ child_wrap = "set_zones", ttl = 60 } } }
-- send: ms k 1\r\nx\r\n
-- answer: HD\r\n
-- ask a: mg k t\r\n
-- answer: HD t{n}\r\n
-- ask b: mg k t\r\n
-- answer: HD t{n}\r\n

-- Example: settings changes the defaults and limits.
settings{ backend_read_timeout = 0.5, active_request_limit = 500, backend_options = { connections = 2 } }
pools{ a = { backends = { "127.0.0.1:11311" } } }
routes{ default = route_direct{ child = "a" } }
-- stat: proxy active_req_limit 500

-- Example: A second file defines a new kind of route.
-- file: handlers
function route_shout_conf(args, ctx)
    args.counter = ctx:get_stats_id("shouts")
    return args
end

function route_shout_start(args, ctx, fgen)
    local child = fgen:new_handle(args.child)
    fgen:ready({ n = ctx:label(), f = function(rctx)
        return function(req)
            mcp.stat(args.counter, 1)
            local res = rctx:enqueue_and_wait(req, child)
            return res:ok() and res or "SERVER_ERROR " .. args.word .. "\r\n"
        end
    end })
end

register_route_handlers{ "shout" }
-- file: routes
pools{ a = { backends = { "127.0.0.1:11311" } }, gone = { backends = { "127.0.0.1:11311_down_" } } }
routes{
    map = { gone = route_shout{ child = "gone", word = "closed" } },
    default = route_failover{ children = { "gone", route_shout{ child = route_split{ child_a = "a", child_b = "gone" }, word = "no" } } },
}
-- send: get gone/1\r\nset k 0 0 1\r\nx\r\n
-- answer: SERVER_ERROR closed\r\nSTORED\r\n
-- stat: proxy user_shouts 2
