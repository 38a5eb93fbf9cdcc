-- The settings of `luacheck src`, which ./test --full runs.
max_line_length = 130

files["src/ring/stores"] = {
  std = "lua51",
  read_globals = {"KEYS", "cmsgpack", "redis"},
  globals = {"ARGV"},
  ignore = {"113/K_.*"},
}

-- The route library is older than this check.
exclude_files = {"src/lua/routelib"}
