
-- Defines the arguments of each kind of route. A handler has these fields:
--   arguments   the type of each argument that it takes; children are resolved first
--   conf        (route, args, ctx) -> fields for native.route; nil: the arguments as they are
--   not_boolean what a boolean argument means if it has another type; by default, true
--   is_for_memcached   the route cannot serve Redis clients
--   has_copies  its children can keep different values of a key, so Redis needs a `ttl`
--   is_bridge   its children speak the other protocol than its clients
do
    local function zone_of(route, args)
        if args.local_zone == nil or args.local_zone == true then
            return lib.zone, false
        end
        return args.local_zone, true
    end

    -- Puts the child of the local zone first, and returns whether there is one. Otherwise it calls
    -- `report`, if that is given. In a list, only a number selects a child.
    local function put_zone_first(route, children, zone, report)
        for i, key in ipairs(children.keys) do
            if key == tostring(zone) and (children.has_names or type(zone) == "number") then
                table.insert(children.list, 1, table.remove(children.list, i))
                table.insert(children.keys, 1, table.remove(children.keys, i))
                return true
            end
        end
        if report then
            report(route.where, "%s: local_zone: none of the children is %s (they are %s)",
                   route.title, tostring(zone), table.concat(children.keys, ", "))
        end
        return false
    end

    local function counter(ctx, args, suffix)
        if args.stats then
            return ctx:get_stats_id((args.stats_name or ctx:label()) .. suffix)
        end
        return nil
    end

    local builtin = {}

    builtin.direct = { arguments = { child = "child" } }
    builtin.null = { arguments = {} }
    builtin.random = { arguments = { children = "children" } }
    builtin.allsync = { arguments = { children = "children", ttl = "integer" }, has_copies = true }
    builtin.allasync = builtin.allsync
    builtin.allfastest = {
        arguments = { children = "children", miss = "boolean", wait = "number", ttl = "integer" },
        has_copies = true,
        conf = function(route, args)
            return { children = args.children.list, miss = args.miss, wait = args.wait }
        end,
    }
    builtin.split = {
        arguments = {
            child_a = "child", child_b = "child", percent = "integer", writes_only = "boolean",
        },
        conf = function(route, args)
            if args.percent ~= nil and (args.percent < 1 or args.percent > 100) then
                lib.fail(route.where, "%s: percent must be 1 to 100, not %d", route.title, args.percent)
            end
            return {
                children = { args.child_a, args.child_b }, percent = args.percent,
                writes_only = args.writes_only,
            }
        end,
    }
    builtin.readwrite = {
        arguments = { read = "child", write = "child" },
        conf = function(_, args)
            return { children = { args.read, args.write } }
        end,
    }
    builtin.failover = {
        arguments = {
            children = "children", miss = "boolean", failover_count = "integer",
            shuffle = "boolean", wait = "number", stats = "boolean", stats_name = "string",
            local_zone = "zone", same_data = "boolean", ttl = "integer",
        },
        has_copies = true,
        not_boolean = { miss = false },
        conf = function(route, args, ctx)
            local children = args.children
            if args.failover_count ~= nil and args.failover_count < 1 then
                lib.fail(route.where, "%s: failover_count must be at least 1", route.title)
            end
            local zone, is_named = zone_of(route, args)
            local fixed = zone and put_zone_first(route, children, zone, is_named and lib.warn) and 1 or 0
            return {
                children = children.list, miss = args.miss, failover_count = args.failover_count,
                shuffle = args.shuffle, fixed_children = fixed, wait = args.wait,
                counter = counter(ctx, args, "_retries"),
            }
        end,
    }
    builtin.zfailover = {
        arguments = {
            children = "children", miss = "boolean", stats = "boolean", stats_name = "string",
            local_zone = "zone", failover_count = "integer", ttl = "integer",
        },
        has_copies = true,
        conf = function(route, args, ctx)
            if args.failover_count ~= nil then
                lib.warn(route.where, "%s: failover_count has no effect", route.title)
            end
            local zone = zone_of(route, args)
            if zone == nil then
                lib.fail(route.where, "%s: local_zone: there is none, and local_zone() was not called",
                         route.title)
            end
            if not args.children.has_names and type(zone) ~= "number" then
                lib.fail(route.where, "%s: children must be named by zone", route.title)
            end
            put_zone_first(route, args.children, zone, lib.fail)
            return {
                children = args.children.list, miss = args.miss or (args.miss == nil and not ctx.is_redis),
                counter = counter(ctx, args, "_retries"),
            }
        end,
    }
    builtin.ttl = {
        arguments = { child = "child", ttl = "integer" },
        required = { "ttl" },
        is_for_memcached = true,
        conf = function(route, args)
            return { children = { args.child }, ttl = tostring(args.ttl) }
        end,
    }
    builtin.ratelim = {
        arguments = {
            child = "child", limit = "integer", fillrate = "integer", tickrate = "integer",
            global = "boolean", fail_until_limit = "boolean", stats = "boolean",
            stats_name = "string",
        },
        required = { "limit" },
        conf = function(route, args, ctx)
            local bucket = {
                limit = args.limit, fillrate = args.fillrate, tickrate = args.tickrate or 1000,
            }
            -- This validates the arguments, so it runs even if each worker gets its own limiter.
            local done, made = pcall(mcp.ratelim_global_tbf, bucket)
            if not done then
                lib.fail(route.where, "%s: limit, fillrate, tickrate: %s", route.title, made)
            end
            return {
                children = { args.child }, bucket = args.global and made or bucket,
                fail_until_limit = args.fail_until_limit,
                counter = counter(ctx, args, "_limits"),
            }
        end,
    }

    -- The limits of a near cache: its TTL, the size of one value, and its total memory.
    local NEAR_SECONDS_MAX = 3600
    local NEAR_VALUE_MAX = 1024 * 1024 * 1024
    local NEAR_MEMORY_MIN, NEAR_MEMORY_MAX = 1024 * 1024, 1024 * 1024 * 1024 * 1024
    local NEAR_MEMORY_DEFAULT = 64 * 1024 * 1024

    builtin.nearcache = {
        arguments = {
            child = "child", ttl = "number", max_value = "integer", memory = "integer",
            stats = "boolean", stats_name = "string",
        },
        required = { "ttl" },
        is_for_memcached = true,
        conf = function(route, args, ctx)
            local ttl_ms = math.floor(args.ttl * 1000 + 0.5)
            if ttl_ms < 1 or args.ttl > NEAR_SECONDS_MAX then
                lib.fail(route.where, "%s: ttl must be 0.001 to %d seconds, not %s", route.title,
                         NEAR_SECONDS_MAX, tostring(args.ttl))
            end
            local max_value = args.max_value or 64 * 1024
            if max_value < 1 or max_value > NEAR_VALUE_MAX then
                lib.fail(route.where, "%s: max_value must be 1 to %d bytes, not %d", route.title,
                         NEAR_VALUE_MAX, max_value)
            end
            local memory = args.memory or NEAR_MEMORY_DEFAULT
            if memory < NEAR_MEMORY_MIN or memory > NEAR_MEMORY_MAX then
                lib.fail(route.where, "%s: memory must be %d to %d bytes, not %d", route.title,
                         NEAR_MEMORY_MIN, NEAR_MEMORY_MAX, memory)
            end
            return {
                children = { args.child }, space = lib.space_before(args.child, memory),
                ttl_ms = ttl_ms, max_value = max_value, memory = memory,
                hit_counter = counter(ctx, args, "_hits"),
                miss_counter = counter(ctx, args, "_misses"),
            }
        end,
    }
    builtin.coalesce = {
        arguments = { child = "child", stats = "boolean", stats_name = "string" },
        is_for_memcached = true,
        conf = function(_, args, ctx)
            return { children = { args.child }, join_counter = counter(ctx, args, "_joined") }
        end,
    }

    -- The child of a bridge speaks the other protocol than the clients.
    builtin.bridge = {
        arguments = { child = "child", flags = "string" },
        is_bridge = true,
        conf = function(route, args)
            if args.flags ~= nil and args.flags ~= "drop" and args.flags ~= "prefix" then
                lib.fail(route.where, "%s: flags must be drop or prefix, not %s", route.title, args.flags)
            end
            return { children = { args.child }, flags = args.flags }
        end,
    }

    local function fits(kind, value)
        if kind == "integer" then
            return math.type(value) == "integer"
        elseif kind == "zone" then
            return type(value) == "string" or type(value) == "number" or type(value) == "boolean"
        end
        return type(value) == kind
    end

    -- memcached's library checks no types, so its files may rely on Lua's conversions.
    local function coerce(route, handler, name, value)
        local kind = handler.arguments[name]
        if kind == "integer" then
            return tonumber(value) and math.tointeger(tonumber(value)) or value
        elseif kind == "number" then
            return tonumber(value) or value
        elseif kind == "string" and type(value) == "number" then
            return tostring(value)
        elseif kind == "boolean" and type(value) ~= "boolean" then
            local meaning = (handler.not_boolean or {})[name] ~= false
            lib.warn(route.where, "%s: %s should be true or false, and %s counts as %s", route.title,
                     name, tostring(value), tostring(meaning))
            return meaning
        end
        return value
    end

    -- These arguments may also be texts with a unit, such as "500ms" and "64mb".
    local units = {
        wait = "seconds", ttl = "seconds", tickrate = "milliseconds", max_value = "bytes",
        memory = "bytes",
    }

    -- Checks the arguments of a built-in route, whose children are resolved.
    local function check(route, handler, args)
        for _, name in ipairs(lib.sorted_keys(args)) do
            local kind = handler.arguments[name]
            if units[name] ~= nil and number_of ~= nil then
                args[name] = number_of(units[name], args[name])
            end
            if kind == nil then
                lib.warn(route.where, "%s: there is no argument %s (there are %s)", route.title,
                         tostring(name), lib.list(handler.arguments))
            elseif kind ~= "child" and kind ~= "children" and not fits(kind, args[name]) then
                args[name] = coerce(route, handler, name, args[name])
                if not fits(kind, args[name]) then
                    lib.fail(route.where, "%s: %s must be a %s, not %s", route.title, name, kind,
                             tostring(args[name]))
                end
            end
        end
        for name, kind in pairs(handler.arguments) do
            if (kind == "child" or kind == "children") and args[name] == nil then
                lib.fail(route.where, "%s: argument %s is missing", route.title, name)
            end
        end
        for _, name in ipairs(handler.required or {}) do
            if args[name] == nil then
                lib.fail(route.where, "%s: argument %s is missing", route.title, name)
            end
        end
    end

    -- Returns the name of a Redis pool with data that the children in `fields` lead to, or nil. The
    -- children of a user's handler are that handler's own matter.
    local function find_data_pool(fields)
        for _, child in ipairs(fields.children) do
            if type(child) == "string" then
                if lib.holds_redis_data(child) then
                    return child
                end
            elseif child.node.data_pool ~= nil then
                return child.node.data_pool
            end
        end
        return nil
    end

    local function check_data_pool(route, args, name)
        local harm, for_data = cache_need_of(route.name, args.same_data and not args.miss)
        if harm ~= nil then
            lib.fail(route.where, "%s: pool %s holds data, but this route needs a cache, because it %s; " ..
                     "if any key of that pool may vanish, give it cache = true; otherwise, %s",
                     route.title, name, harm, for_data)
        end
    end

    -- Puts a limit on lifetimes directly above each pool below `fields`, where its protocol is known.
    local function limit_lifetimes(fields, seconds, is_redis)
        for i, child in ipairs(fields.children) do
            local node = type(child) == "table" and child.node
            if node and node.fields then
                limit_lifetimes(node.fields, seconds, is_redis ~= (node.kind == "bridge"))
            else
                local limit = {
                    children = { child }, ttl = tostring(seconds), is_limit = true, is_redis = is_redis,
                    label = fields.label,
                }
                fields.children[i] = { leaf = "route", node = { kind = "ttl", fields = limit } }
            end
        end
    end

    local TTL_SECONDS_MAX = 30 * 24 * 3600

    local function apply_ttl(route, fields, seconds, is_redis)
        if seconds == nil and is_redis then
            lib.fail(route.where, "%s: argument ttl is missing; write the seconds for which the children " ..
                     "may differ, such as ttl = 3600, or ttl = 0 for no limit", route.title)
        elseif seconds ~= nil and (seconds < 0 or seconds > TTL_SECONDS_MAX) then
            lib.fail(route.where, "%s: ttl must be 0 to %d seconds, not %d", route.title, TTL_SECONDS_MAX, seconds)
        elseif seconds ~= nil and not is_redis then
            lib.warn(route.where, "%s: ttl has no effect for memcached clients; use route_ttl", route.title)
        elseif seconds ~= nil and seconds ~= 0 then
            limit_lifetimes(fields, seconds, true)
        end
    end

    -- Returns the node of a built-in route.
    function lib.configure_builtin(route, handler, args, ctx)
        check(route, handler, args)
        for name, kind in pairs(handler.arguments) do
            if kind == "child" then
                args[name] = lib.only_child(route, name, args[name])
            elseif kind == "children" then
                args[name] = lib.ordered_children(route, name, args[name])
            end
        end
        local fields
        if handler.conf ~= nil then
            fields = handler.conf(route, args, ctx)
        else
            fields = { children = args.children and args.children.list or { args.child } }
        end
        local warning = warning_of and warning_of(route.name, #fields.children)
        if warning ~= nil then
            lib.warn(route.where, "%s: %s", route.title, warning)
        end
        fields.label = ctx:label()
        for i, child in ipairs(fields.children) do
            fields.children[i] = child.name or child  -- A name costs each worker less than a table.
        end
        local data_pool = find_data_pool(fields)
        if data_pool ~= nil then
            check_data_pool(route, args, data_pool)
        end
        if handler.has_copies and not args.same_data then
            apply_ttl(route, fields, args.ttl, ctx.is_redis)
        end
        return { kind = route.name, fields = fields, data_pool = data_pool }
    end

    for name, handler in pairs(builtin) do
        lib.handlers[name] = handler
    end
end
