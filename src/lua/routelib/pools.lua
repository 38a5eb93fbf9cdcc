
-- Pools and sets of pools.
do
    local default_ports = { memcache = "11211", redis = "6379" }
    local pool_fields = {
        backends = true, backend_options = true, options = true, protocol = true, ring = true,
        cache = true,
    }
    local scheme_protocols = {
        redis = "redis", valkey = "redis", memcache = "memcache", memcached = "memcache",
    }

    local function add_pool(where, name, spec)
        lib.check_table(where, "pools: " .. name, spec)
        lib.check_fields(where, "pools: " .. name, spec, pool_fields)
        if name == "internal" then
            lib.fail(where, "pools: the name internal stands for the local cache; choose another")
        end
        if default_ports[spec.protocol or "memcache"] == nil then
            lib.fail(where, "pools: %s: there is no protocol %s (there are %s)", name,
                     tostring(spec.protocol), lib.list(default_ports))
        end
        if lib.pools[name] ~= nil then
            lib.warn(where, "pools: %s is defined twice; this one replaces the one of %s", name,
                     lib.pools[name].where)
        end
        lib.pools[name] = { spec = spec, where = where }
    end

    function pools(specs)
        local where = lib.place(1)
        lib.check_table(where, "pools", specs)
        for _, name in ipairs(lib.sorted_keys(specs)) do
            if type(name) ~= "string" then
                lib.fail(where, "pools: names must be strings, not %s", tostring(name))
            end
            if name:sub(1, 4) == "set_" then
                lib.sets[name] = {}
                for _, member in ipairs(lib.sorted_keys(lib.check_table(where, name, specs[name]))) do
                    local pool_name = name .. "_" .. member
                    add_pool(where, pool_name, specs[name][member])
                    lib.sets[name][member] = pool_name
                end
            else
                add_pool(where, name, specs[name])
            end
        end
    end

    -- Turns "redis://host/0 label" into "host:6379 label".
    local function without_scheme(where, name, text, protocol)
        local scheme, address, rest = text:match("^%s*(%a+)://([^/%s]+)/?0?(.*)$")
        if scheme_protocols[scheme] == nil or rest:find("^%S") then
            return text
        end
        if address:find("@", 1, true) then
            lib.fail(where, "pools: %s: an address cannot hold a login; write user and password " ..
                     "in backend_options", name)
        end
        if scheme_protocols[scheme] ~= protocol then
            lib.fail(where, "pools: %s: a backend begins with %s://; give the pool protocol = \"%s\"",
                     name, scheme, scheme_protocols[scheme])
        end
        return address .. (address:find(":%d+$") and "" or ":" .. default_ports[protocol]) .. rest
    end

    -- Parses "host:port" or "host:port label". Either may end in _down_.
    local function parse_backend(where, name, text, protocol)
        local rest, is_down = lib.plain_text(text):gsub("_down_%s*$", "")
        rest = without_scheme(where, name, rest, protocol)
        local host, port, label = rest:match("^%s*%[([^%]]+)%]:(%d+)%s*(.-)%s*$")
        if host == nil then
            host, port, label = rest:match("^%s*([^:%s]+):(%d+)%s*(.-)%s*$")
        end
        -- An IPv6 address without brackets has a double colon, or all its eight groups.
        local v6_host, v6_port, v6_label = rest:match("^%s*([%x:.]+):(%d+)%f[%s\0]%s*(.-)%s*$")
        if v6_host and (v6_host:find("::", 1, true) or select(2, v6_host:gsub(":", "")) == 7) then
            host, port, label = v6_host, v6_port, v6_label
        end
        if host == nil then
            lib.fail(where, "pools: %s: backend \"%s\" is not of the form \"host:port label\"", name,
                     text)
        end
        if label:find("%s") then
            label = label:match("^%S+")
            lib.warn(where, "pools: %s: the words after the label in \"%s\" are ignored", name, text)
        end
        if label:find("^[:,;]") then
            lib.warn(where, "pools: %s: \"%s\" is read as the label of %s:%s; give each backend " ..
                     "a text of its own, without a weight", name, label, host, port)
        end
        return {
            host = host,
            port = port,
            label = label ~= "" and label or host .. ":" .. port,
            down = is_down > 0 or nil,
        }
    end

    local function make_backend(where, name, pool, given)
        local own
        if type(given) == "string" then
            own = parse_backend(where, name, given, pool.protocol or "memcache")
        else
            own = lib.merge({ port = default_ports[pool.protocol or "memcache"] },
                            lib.check_table(where, "pools: " .. name .. ": a backend", given))
            own.label = own.label or tostring(own.host) .. ":" .. tostring(own.port)
        end
        local fields = lib.merge(lib.settings.backend_options, pool.backend_options, own,
                                 { protocol = pool.protocol })
        if fields.tls and not has_tls() then
            mcp.init_tls()
            lib.warn(where, "pools: %s: no certificate is verified; call mcp.init_tls{ ca = FILE } first",
                     name)
        end
        local done, made = pcall(mcp.backend, fields)
        if not done then
            lib.fail(where, "pools: %s: backend %s: %s", name, own.label, made)
        end
        return made
    end

    local function make_ring(name, where, spec)
        if spec.backends ~= nil then
            lib.fail(where, "pools: %s: a ring has no backends", name)
        end
        local done, made = pcall(mcp.ring, spec.ring, spec.options)
        if not done then
            lib.fail(where, "pools: %s: %s", name, made)
        end
        return made
    end

    -- A table with a list counts as that list alone, so that a stray field cannot move keys.
    local function backend_keys(backends)
        if backends[1] == nil then
            return lib.sorted_keys(backends)
        end
        local keys = {}
        for i in ipairs(backends) do
            keys[i] = i
        end
        return keys
    end

    local function options_of(spec)
        return lib.merge(lib.settings.pool_options, spec.options,
                         { protocol = spec.protocol, cache = spec.cache })
    end

    -- Returns whether `name` is a Redis pool or ring whose keys must never vanish.
    function lib.holds_redis_data(name)
        local spec = lib.pools[name] and lib.pools[name].spec
        return spec ~= nil and spec.protocol == "redis" and
               (spec.ring ~= nil or tostring(options_of(spec).cache) ~= "true")
    end

    local function make_pool(name, where, spec)
        if spec.ring ~= nil then
            return make_ring(name, where, spec)
        end
        local backends = {}
        lib.check_table(where, "pools: " .. name .. ": backends", spec.backends)
        for i, key in ipairs(backend_keys(spec.backends)) do
            backends[i] = make_backend(where, name, spec, spec.backends[key])
        end
        if #backends == 0 then
            lib.warn(where, "pools: %s has no backends, so all its requests will fail", name)
        end
        local done, made = pcall(mcp.pool, backends, options_of(spec))
        if not done then
            lib.fail(where, "pools: %s: %s", name, made)
        end
        return made
    end

    function lib.make_pools()
        local made = {}
        for _, name in ipairs(lib.sorted_keys(lib.pools)) do
            made[name] = make_pool(name, lib.pools[name].where, lib.pools[name].spec)
        end
        return made
    end
end
