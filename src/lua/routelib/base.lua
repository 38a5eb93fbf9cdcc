-- The route library of kvferry: pools and routes by declaration. See docs/reference/routelib.md.
--
-- This text runs at each load, first where the configuration is made and then in each worker. There
-- the library is given `native`, which makes routes that need no Lua for requests. The first run is
-- given `warning_of` and `cache_need_of` instead, which check a route by the same rules as a route of
-- a YAML file, `number_of`, which converts a time or size with a unit, and `has_tls`.
--
--   user's file -> routes as tables (routes.lua) -> nodes, which can be copied -> native routes

local native, warning_of, cache_need_of, number_of, has_tls = ...
local ipairs, pairs, type = ipairs, pairs, type

-- The state that the parts of the library share. Each load has its own.
local lib = {
    zone = nil,         -- The zone of this process.
    levels = { verbose = false, debug = false, trace = false },
    pools = {},         -- By name: the arguments of pools{}, with their file and line.
    sets = {},          -- By name: zone or member -> name of the pool.
    made_pools = {},    -- By name: the objects of mcp.pool.
    routers = {},       -- The arguments of each routes{} call, in order.
    settings = {},
    handlers = {},      -- By name.
    counters = {},      -- Names of user counters that routes have asked for -> index.
    spaces = {},        -- A near cache's child and memory, as text -> the number of its key space.
}

do
    -- Returns "file:line" of the call in the user's file, `up` levels above our caller.
    function lib.place(up)
        local info = debug.getinfo(up + 2, "Sl")
        if info == nil or info.currentline < 0 then
            return "routelib"
        end
        -- This avoids short_src, which truncates long paths.
        return info.source:gsub("^[@=]", "") .. ":" .. info.currentline
    end

    function lib.fail(where, text, ...)
        error(where .. ": " .. string.format(text, ...), 0)
    end

    function lib.warn(where, text, ...)
        if native == nil then
            io.stderr:write("kvferry: warning: ", where, ": ", string.format(text, ...), "\n")
        end
    end

    local function numbers_first(a, b)
        if type(a) == type(b) then
            return a < b
        end
        return type(a) == "number"
    end

    -- Returns the sorted keys of `map`, so that every load and every worker sees the same order.
    function lib.sorted_keys(map)
        local keys, count, numbers = {}, 0, 0
        for key in pairs(map) do
            count = count + 1
            keys[count] = key
            numbers = type(key) == "number" and numbers + 1 or numbers
        end
        -- Lua's own comparison is several times faster, but cannot order numbers and strings.
        table.sort(keys, numbers ~= 0 and numbers ~= count and numbers_first or nil)
        return keys
    end

    -- Returns a new table with the fields of all arguments that are not nil. Later ones win.
    function lib.merge(...)
        local merged = {}
        for i = 1, select("#", ...) do
            for key, value in pairs((select(i, ...)) or {}) do
                merged[key] = value
            end
        end
        return merged
    end

    -- Returns the keys of `map` as a list for messages.
    function lib.list(map)
        local names = {}
        for _, key in ipairs(lib.sorted_keys(map)) do
            names[#names + 1] = tostring(key)
        end
        return #names == 0 and "none" or table.concat(names, ", ")
    end

    -- Removes byte order marks, and turns no-break spaces into spaces.
    function lib.plain_text(text)
        return (text:gsub("\u{FEFF}", ""):gsub("\u{A0}", " "))
    end

    function lib.check_table(where, what, value)
        if type(value) ~= "table" then
            lib.fail(where, "%s needs a table, not %s", what, type(value))
        end
        return value
    end

    -- Warns of each field of `given` that is not in the set `known`.
    function lib.check_fields(where, what, given, known)
        for _, name in ipairs(lib.sorted_keys(given)) do
            if not known[name] then
                lib.warn(where, "%s: there is no field %s (there are %s)", what, tostring(name),
                         lib.list(known))
            end
        end
    end

    local function write_line(...)
        local texts = {}
        for i = 1, select("#", ...) do
            texts[i] = tostring((select(i, ...)))
        end
        io.stdout:write(table.concat(texts, "\t"), "\n")
        io.stdout:flush()
    end

    function verbose(is_on)
        lib.levels.verbose = is_on ~= false
    end

    -- Files for memcached call debug(true), and scripts still need Lua's table of that name.
    setmetatable(debug, {
        __call = function(_, is_on)
            lib.levels.debug = is_on ~= false
        end,
    })

    function dbg_handler_trace()
        lib.warn(lib.place(1), "dbg_handler_trace has no effect")
    end

    function verbosity(levels)
        for name, is_on in pairs(lib.check_table(lib.place(1), "verbosity", levels)) do
            if lib.levels[name] == nil then
                lib.warn(lib.place(1), "verbosity: there is no level %s (there are %s)", name,
                         lib.list(lib.levels))
            end
            lib.levels[name] = is_on and true or false
        end
    end

    function say(...)
        if lib.levels.verbose or lib.levels.debug or lib.levels.trace then
            write_line(...)
        end
    end

    function dsay(...)
        if lib.levels.debug or lib.levels.trace then
            write_line(...)
        end
    end

    local function set_zone(where, zone, from)
        if type(zone) ~= "string" and type(zone) ~= "number" then
            lib.fail(where, "%s gives no zone", from)
        elseif zone == "" then
            lib.warn(where, "%s gives an empty zone", from)
        end
        lib.zone = zone
    end

    -- Without a zone, this only returns the present one.
    function local_zone(zone)
        if zone then
            set_zone(lib.place(1), zone, "local_zone")
        end
        return lib.zone
    end

    function local_zone_from_env(name)
        set_zone(lib.place(1), os.getenv(name), "environment variable " .. tostring(name))
    end

    function local_zone_from_file(path)
        local where = lib.place(1)
        local file, why = io.open(path, "r")
        if file == nil then
            lib.fail(where, "local_zone_from_file: %s", why)
        end
        local text = lib.plain_text(file:read("a") or "")
        file:close()
        if text:find("\0", 1, true) then
            lib.fail(where, "local_zone_from_file: %s is UTF-16 or binary; save it as UTF-8", path)
        end
        set_zone(where, text:match("^%s*([^\r\n]*)"):match("^(.-)%s*$"), "file " .. path)
    end

    -- Each of these settings calls the `mcp` function that it maps to.
    local tunables = {
        backend_connect_timeout = "backend_connect_timeout",
        backend_depth_limit = "backend_depth_limit",
        backend_failure_limit = "backend_failure_limit",
        backend_flap_backoff_max = "backend_flap_backoff_max",
        backend_flap_backoff_ramp = "backend_flap_backoff_ramp",
        backend_flap_time = "backend_flap_time",
        backend_read_timeout = "backend_read_timeout",
        backend_retry_waittime = "backend_retry_waittime",
        backend_use_iothread = "backend_use_iothread",
        tcp_keepalive = "tcp_keepalive",
        active_request_limit = "active_req_limit",
        active_req_limit = "active_req_limit",
        buffer_memory_limit = "buffer_memory_limit",
    }

    local function apply_setting(where, name, value)
        if tunables[name] ~= nil then
            local done, why = pcall(mcp[tunables[name]], value)
            if not done then
                lib.fail(where, "settings: %s: %s", name, why)
            end
        elseif name == "backend_use_tls" then
            if value then
                mcp.init_tls()
            end
            mcp.backend_use_tls(value)
        elseif name == "pool_options" or name == "backend_options" then
            lib.settings[name] = lib.check_table(where, "settings: " .. name, value)
        else
            lib.warn(where, "settings: there is no setting %s, so it is ignored", name)
        end
    end

    function settings(values)
        local where = lib.place(1)
        lib.check_table(where, "settings", values)
        for _, name in ipairs(lib.sorted_keys(values)) do
            apply_setting(where, name, values[name])
        end
    end
end
