
-- Routes: from the user's tables to nodes, and from nodes to what is attached.
--
-- A node is { kind, fields } for native.route, or { custom, args, label, cmd } for a handler of the
-- user's. Children are leaves: { leaf = "pool", name }, { leaf = "route", node }, and for a handler of
-- the user's also { leaf = "value", value }, which it receives unchanged. Among the children in
-- `fields`, a pool is just its name.
do
    local Route = {}
    local Commands = {}
    local Context = {}
    Context.__index = Context

    function Context:label()
        return self.label_text
    end

    function Context:cmd()
        return self.command
    end

    function Context:local_zone()
        return lib.zone
    end

    local function pool_object(name)
        return name == "internal" and mcp.internal_handler or lib.made_pools[name]
    end

    -- Returns the pool of that name, a table of a set's pools, or nil.
    function Context:pool(name)
        if lib.sets[name] == nil then
            return pool_object(name)
        end
        local members = {}
        for member, pool_name in pairs(lib.sets[name]) do
            members[member] = pool_object(pool_name)
        end
        return members
    end

    local function is_pool_or_set(name)
        return name == "internal" or lib.made_pools[name] ~= nil or lib.sets[name] ~= nil
    end

    local function require_pool_or_set(name)
        if not is_pool_or_set(name) then
            lib.fail(lib.place(2), "there is no pool or set %s (pools: %s; sets: %s)", tostring(name),
                     lib.list(lib.made_pools), lib.list(lib.sets))
        end
    end

    function Context:check_child(name)
        require_pool_or_set(name)
        return true
    end

    -- A child that the library has resolved already is returned as it is.
    function Context:get_child(child)
        if type(child) ~= "string" then
            return child
        end
        require_pool_or_set(child)
        return self:pool(child)
    end

    -- Turns the name of a set into the names of its pools.
    function Context:expand_children(children)
        if type(children) == "table" then
            return children
        elseif lib.sets[children] == nil then
            lib.fail(lib.place(1), "there is no set %s (there are %s)", tostring(children),
                     lib.list(lib.sets))
        end
        return lib.merge(lib.sets[children])
    end

    -- A user counter keeps its index as long as every load asks for it. Otherwise it is hidden, and
    -- its index is reused one load later, because requests of the previous load may still count in
    -- it. The table is a global that is replaced and never changed, so that a failed load restores
    -- the previous one.
    local function counters_before()
        return kvferry_routelib_counters or { load = 0, entries = {} }
    end

    local function is_taken(index, before)
        for _, entry in pairs(before.entries) do
            if entry.index == index and entry.load >= before.load then
                return true
            end
        end
        for _, used in pairs(lib.counters) do
            if used == index then
                return true
            end
        end
        return false
    end

    function Context:get_stats_id(name)
        name = name:gsub("%s", "_")
        if lib.counters[name] == nil then
            local before = counters_before()
            local known = before.entries[name]
            local index = 1
            if known ~= nil and known.load >= before.load then
                index = known.index
            else
                while is_taken(index, before) do
                    index = index + 1
                end
            end
            lib.counters[name] = index
            mcp.add_stat(index, name)
        end
        return lib.counters[name]
    end

    local function note_counters()
        local before = counters_before()
        local after = { load = before.load + 1, entries = {} }
        local used = {}
        for name, index in pairs(lib.counters) do
            after.entries[name] = { index = index, load = after.load }
            used[index] = true
        end
        for name, entry in pairs(before.entries) do
            if after.entries[name] == nil and not used[entry.index] then
                mcp.add_stat(entry.index, "")
                if entry.load >= before.load then
                    after.entries[name] = entry
                end
            end
        end
        kvferry_routelib_counters = after
    end

    -- Near caches with equal children and memory share a numbered key space, also across reloads. A
    -- number is never reused. The table is a global for the same reason as the counters' table.
    local function spaces_before()
        return kvferry_routelib_spaces or { last = 0, known = {} }
    end

    -- Returns a text that is equal for equal values, or nil if `value` cannot be compared.
    local function describe(value)
        if type(value) == "table" then
            local parts = {}
            for _, key in ipairs(lib.sorted_keys(value)) do
                local text = describe(value[key])
                if text == nil then
                    return nil
                end
                parts[#parts + 1] = string.format("[%q]=%s", key, text)
            end
            return "{" .. table.concat(parts, ",") .. "}"
        elseif type(value) == "string" or type(value) == "number" or type(value) == "boolean" then
            return string.format("%q", value)
        end
        return nil
    end

    function lib.space_before(child, memory)
        local before = spaces_before()
        local text = describe({ child = child, memory = memory })
        if text == nil then
            text = {}
        elseif lib.spaces[text] ~= nil then
            return lib.spaces[text]
        end
        local number = before.known[text]
        if number == nil then
            lib.last_space = (lib.last_space or before.last) + 1
            number = lib.last_space
        end
        lib.spaces[text] = number
        return number
    end

    local function note_spaces()
        kvferry_routelib_spaces = { last = lib.last_space or spaces_before().last, known = lib.spaces }
    end

    -- Making routes.

    local function define_constructor(name)
        _G["route_" .. name] = function(args)
            local where = lib.place(1)
            return setmetatable({
                name = name,
                title = "route_" .. name,
                args = lib.check_table(where, "route_" .. name, args or {}),
                where = where,
            }, Route)
        end
    end

    function register_route_handlers(names)
        local where = lib.place(1)
        for _, name in pairs(lib.check_table(where, "register_route_handlers", names)) do
            lib.handlers[name] = { is_custom = true, where = where }
            define_constructor(name)
        end
    end

    local function is_route(value)
        return getmetatable(value) == Route
    end

    -- Children.

    local configure

    local function pool_leaf(name)
        return { leaf = "pool", name = name }
    end

    -- Fails unless the pool speaks the same protocol as the clients of these routes.
    local function check_protocol(route, argument, name, ctx)
        local is_redis = lib.pools[name].spec.protocol == "redis"
        if is_redis ~= (ctx.is_redis == true) then
            lib.fail(route.where, "%s: %s: pool %s serves only %s clients, but these routes use another protocol",
                     route.title, argument, name, is_redis and "redis" or "memcache")
        end
    end

    -- The leaves of each set, by whether they are for Redis. Routes share them, and change none.
    local resolved_sets = { [false] = {}, [true] = {} }

    local function resolve_name(route, argument, name, ctx)
        if name == "internal" then
            return pool_leaf(name)
        elseif lib.pools[name] ~= nil then
            check_protocol(route, argument, name, ctx)
            return pool_leaf(name)
        end
        local set = lib.sets[name]
        if set == nil then
            lib.fail(route.where, "%s: %s: there is no pool or set %s (pools: %s; sets: %s)",
                     route.title, argument, name, lib.list(lib.pools), lib.list(lib.sets))
        end
        local known = resolved_sets[ctx.is_redis == true]
        if known[set] == nil then
            known[set] = {}
            for member, pool_name in pairs(set) do
                check_protocol(route, argument, pool_name, ctx)
                known[set][member] = pool_leaf(pool_name)
            end
        end
        return known[set]
    end

    local resolve

    -- Returns one route for each of the children that child_wrap names.
    local function unwrap(inner, ctx)
        local args = lib.merge(inner.args)
        local children = resolve(inner, "child_wrap", args.child_wrap, ctx)
        args.child_wrap = nil
        if children.leaf ~= nil then
            lib.fail(inner.where, "%s: child_wrap needs a set or a table of children", inner.title)
        end
        local routes = {}
        for key, child in pairs(children) do
            local one = setmetatable(lib.merge(inner, { args = lib.merge(args, { child = child }) }),
                                     Route)
            routes[key] = { leaf = "route", node = configure(one, ctx) }
        end
        return routes
    end

    -- Returns a leaf, or a table of leaves. A user's handler may keep its own data in an argument
    -- whose name begins with "child", such as numbers, or strings in nested tables.
    function resolve(route, argument, value, ctx, depth)
        depth = depth or 0
        local is_own_text = type(value) == "string" and depth > 1 and not is_pool_or_set(value)
        local is_data = is_own_text or (type(value) ~= "string" and type(value) ~= "table")
        if is_data and lib.handlers[route.name].is_custom then
            return { leaf = "value", value = value }
        elseif type(value) == "string" then
            return resolve_name(route, argument, value, ctx)
        elseif type(value) ~= "table" then
            lib.fail(route.where, "%s: %s must be a pool, a route, or a table of these, not %s",
                     route.title, argument, tostring(value))
        elseif is_route(value) then
            if value.args.child_wrap ~= nil then
                return unwrap(value, ctx)
            end
            return { leaf = "route", node = configure(value, ctx) }
        elseif value.leaf ~= nil then
            return value
        end
        local children = {}
        for key, each in pairs(value) do
            children[key] = resolve(route, argument, each, ctx, depth + 1)
        end
        return children
    end

    function lib.only_child(route, argument, child)
        if child.leaf == nil then
            lib.fail(route.where, "%s: %s must be one child, not several", route.title, argument)
        end
        return child
    end

    local function add_children(ordered, children)
        local keys = lib.sorted_keys(children)
        for _, key in ipairs(keys) do
            local child, count = children[key], #ordered.list
            if child.leaf ~= nil then
                ordered.list[count + 1], ordered.keys[count + 1] = child, tostring(key)
            else
                add_children(ordered, child)
            end
        end
        return keys
    end

    -- Returns the children as a list, with their `keys` beside it. Sets in lists are expanded.
    function lib.ordered_children(route, argument, children)
        local ordered = { list = {}, keys = {}, has_names = false }
        local keys = add_children(ordered, children.leaf ~= nil and { children } or children)
        ordered.has_names = type(keys[#keys]) == "string"
        if #ordered.list == 0 then
            lib.fail(route.where, "%s: %s: at least one child is required", route.title, argument)
        end
        return ordered
    end

    -- Nodes.

    local function resolve_arguments(route, args, ctx)
        if lib.handlers[route.name].is_bridge then
            ctx = setmetatable({ is_redis = not ctx.is_redis }, { __index = ctx })
        end
        local resolved = {}
        local known = lib.handlers[route.name].arguments or {}
        for name, value in pairs(args) do
            local is_child = known[name] == "child" or type(name) == "string" and name:sub(1, 5) == "child"
            if is_child then
                resolved[name] = resolve(route, name, value, ctx)
            else
                resolved[name] = value
            end
        end
        return resolved
    end

    local function configure_custom(route, ctx)
        local conf = _G["route_" .. route.name .. "_conf"]
        if type(conf) ~= "function" then
            lib.fail(route.where, "%s: there is no function %s_conf", route.title, route.title)
        end
        local args = conf(lib.merge(route.args), ctx)
        if type(args) ~= "table" then
            lib.fail(route.where, "%s: %s_conf must return a table, not %s", route.title, route.title,
                     type(args))
        end
        return {
            custom = route.name, args = resolve_arguments(route, args, ctx), label = ctx:label(),
            cmd = ctx:cmd(), where = route.where,
        }
    end

    function configure(route, ctx)
        local handler = lib.handlers[route.name]
        if route.args.child_wrap ~= nil then
            lib.fail(route.where, "%s: child_wrap makes several routes, but only one is allowed here",
                     route.title)
        end
        if handler.is_custom then
            return configure_custom(route, ctx)
        end
        if handler.is_for_memcached and ctx.is_redis then
            lib.fail(route.where, "%s is only for memcached clients", route.title)
        end
        return lib.configure_builtin(route, handler, resolve_arguments(route, route.args, ctx), ctx)
    end

    local function configure_entry(where, what, label, command, value, is_redis)
        if not is_route(value) then
            lib.fail(where, "%s: %s is not a route", what, label)
        end
        return configure(value, setmetatable({
            label_text = label, command = command, is_redis = is_redis,
        }, Context))
    end

    local function all_commands(is_redis)
        return is_redis and mcp.RESP_ANY or mcp.CMD_ANY_STORAGE
    end

    -- Routers.

    -- For Redis, this accepts "get", "client list" and "@read", and returns "redis:..." unchanged.
    local function command_number(where, what, name, is_redis)
        if math.type(name) == "integer" then
            return name
        elseif name == "all" then
            return all_commands(is_redis)
        elseif is_redis and tostring(name):find("^redis:") then
            return name
        elseif is_redis and tostring(name):find("^@") then
            return "redis:" .. name
        end
        local word = tostring(name):upper():gsub("[ -]", "_")
        local number = mcp[(is_redis and "RESP_" or "CMD_") .. word]
        if number == nil then
            lib.fail(where, "%s: there is no command %s", what, tostring(name))
        end
        return number
    end

    function cmdmap(map)
        local where = lib.place(1)
        return setmetatable({ map = lib.check_table(where, "cmdmap", map), where = where }, Commands)
    end

    local router_fields = {
        map = true, cmap = true, default = true, conf = true, tag = true, redis = true,
    }

    function routes(spec)
        local where = lib.place(1)
        lib.check_table(where, "routes", spec)
        lib.check_fields(where, "routes", spec, router_fields)
        if spec.map == nil and spec.cmap == nil and spec.default == nil then
            lib.fail(where, "routes: needs map, cmap or default")
        end
        if spec.tag == "default" then
            spec = lib.merge(spec)
            spec.tag = nil  -- This is memcached's name for the listeners without a tag.
        end
        for _, before in ipairs(lib.routers) do
            if before.spec.tag == spec.tag and before.spec.redis == spec.redis then
                lib.warn(where, "routes: these replace those of %s, which are for the same %s",
                         before.where, spec.tag and "tag " .. spec.tag or "listeners")
            end
        end
        lib.routers[#lib.routers + 1] = { spec = spec, where = where }
    end

    local function configure_commands(where, what, label, commands, is_redis)
        local nodes = {}
        for _, name in ipairs(lib.sorted_keys(commands)) do
            local number = command_number(where, what, name, is_redis)
            if not is_route(commands[name]) then
                lib.fail(where, "%s: %s is not a route", what, tostring(name))
            end
            nodes[number] = configure_entry(where, what, label, number, commands[name], is_redis)
        end
        return nodes
    end

    local function configure_router(router)
        local spec, where = router.spec, router.where
        local is_redis = spec.redis and true or false
        local made = { tag = spec.tag, conf = spec.conf, where = where, is_redis = is_redis }
        if spec.map ~= nil then
            made.map = {}
            for _, prefix in ipairs(lib.sorted_keys(lib.check_table(where, "routes: map", spec.map))) do
                local value = spec.map[prefix]
                -- By default the prefix ends before a slash, so "user:" and "user/" match nothing.
                local label = tostring(prefix)
                local last = label:sub(-1)
                if label:find("*", 1, true) or (spec.conf == nil and (last == ":" or last == "/")) then
                    lib.warn(where, "routes: map: %s is a prefix and not a pattern, and excludes " ..
                             "its delimiter; for keys such as user:1, write user and " ..
                             "conf = { mode = \"prefix\", stop = \":\" }", prefix)
                end
                if getmetatable(value) == Commands then
                    made.map[prefix] = {
                        commands = configure_commands(value.where, "cmdmap", prefix, value.map,
                                                      is_redis),
                    }
                else
                    made.map[prefix] = {
                        node = configure_entry(where, "routes: map", label,
                                               all_commands(is_redis), value, is_redis),
                    }
                end
            end
        end
        if spec.cmap ~= nil then
            local commands = getmetatable(spec.cmap) == Commands and spec.cmap.map or spec.cmap
            made.cmap = configure_commands(where, "routes: cmap", "cmdmap",
                                           lib.check_table(where, "routes: cmap", commands),
                                           is_redis)
        end
        if spec.default ~= nil then
            made.default = configure_entry(where, "routes", "default", all_commands(is_redis),
                                           spec.default, is_redis)
        end
        return made
    end

    function mcp_config_pools()
        local file = mcp.start_arg
        if type(file) ~= "string" then
            lib.fail("routelib", "proxy_arg must name the file with pools and routes")
        end
        dofile(file)
        if #lib.routers == 0 then
            lib.fail(file, "there are no routes: call routes{}")
        end
        lib.made_pools = lib.make_pools()
        local made = { pools = lib.made_pools, sets = lib.sets, levels = lib.levels, routers = {} }
        for i, router in ipairs(lib.routers) do
            made.routers[i] = configure_router(router)
        end
        note_counters()
        note_spaces()
        return made
    end

    -- In workers.

    local build

    local function build_leaf(leaf)
        if type(leaf) == "string" then
            return pool_object(leaf)
        elseif leaf.leaf == "pool" then
            return pool_object(leaf.name)
        elseif leaf.leaf == "value" then
            return leaf.value
        end
        return build(leaf.node)
    end

    local function build_children(value)
        if value.leaf ~= nil then
            return build_leaf(value)
        end
        local children = {}
        for key, each in pairs(value) do
            children[key] = build_children(each)
        end
        return children
    end

    local function build_custom(node)
        local start = _G["route_" .. node.custom .. "_start"]
        if type(start) ~= "function" then
            lib.fail(node.where, "route_%s: there is no function route_%s_start", node.custom,
                     node.custom)
        end
        for name, value in pairs(node.args) do
            if type(name) == "string" and name:sub(1, 5) == "child" then
                node.args[name] = build_children(value)
            end
        end
        local fgen = mcp.funcgen_new()
        local ctx = setmetatable({ label_text = node.label, command = node.cmd }, Context)
        start(node.args, ctx, fgen)
        return fgen
    end

    function build(node)
        if node.custom ~= nil then
            return build_custom(node)
        end
        local children = {}
        for i, leaf in ipairs(node.fields.children) do
            children[i] = build_leaf(leaf)
        end
        node.fields.children = children
        return native.route(node.kind, node.fields)
    end

    local function build_commands(nodes)
        local commands = {}
        for number, node in pairs(nodes) do
            commands[number] = build(node)
        end
        return commands
    end

    local function build_router(router)
        local default = router.default and build(router.default)
        if router.map == nil and router.cmap == nil then
            return default
        end
        local spec = lib.merge(router.conf, { default = default })
        if router.map ~= nil then
            spec.map = {}
            for prefix, entry in pairs(router.map) do
                spec.map[prefix] = entry.node and build(entry.node) or
                                   build_commands(entry.commands)
            end
        end
        spec.cmap = router.cmap and build_commands(router.cmap)
        local done, made = pcall(mcp.router_new, spec)
        if not done then
            lib.fail(router.where, "routes: %s", made)
        end
        return made
    end

    function mcp_config_routes(made)
        lib.made_pools, lib.sets, lib.levels = made.pools, made.sets, made.levels
        for _, router in ipairs(made.routers) do
            mcp.attach(all_commands(router.is_redis), build_router(router), router.tag)
        end
    end

    for name in pairs(lib.handlers) do
        define_constructor(name)
    end
end
