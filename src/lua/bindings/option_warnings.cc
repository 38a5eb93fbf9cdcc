#include "lua/bindings/option_warnings.h"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "config/keys/key_table.h"
#include "config/syntax/suggest.h"
#include "core/base/text.h"
#include "lua/config_state.h"

namespace kvferry::lua {
namespace {

struct KnownOptions {
  std::string_view function;
  std::string_view names;  // Separated by spaces.
  std::span<const config::Key<config::PoolDraft>> keys{};
};

constexpr std::string_view kBackendOptionNames =
    "label host port connecttimeout readtimeout retrywaittime retrytimeout flaptime "
    "flapbackofframp flapbackoffmax failurelimit depthlimit connections tcpkeepalive tls down log "
    "protocol user password zone role db weight";
constexpr std::string_view kPoolOptionNames =
    "protocol dist hash seed filter filter_conf omode obuckets iothread beprefix wide_gets";

/// Warns if `name` resembles an option, or is a key of a pool in YAML. This calls no Lua.
void check_option_name(std::string_view name, const KnownOptions& known, ConfigHost& host) {
  std::vector<std::string_view> names = base::split_words(known.names);
  for (const auto& key : known.keys) {
    names.push_back(key.info.name);
  }
  const std::string_view near = config::suggest(name, names);
  if (std::ranges::count(names, name) != 0 ||
      (near.empty() && !config::has_key(config::pool_keys(), name))) {
    return;
  }
  host.on_warning(
      fmt::format("PROXY WARNING: {}: the option '{}' has no effect; {}\n", known.function, name,
                  near.empty() ? fmt::format("the options are {}", fmt::join(names, ", "))
                               : fmt::format("did you mean '{}'?", near)));
}

void check_option_names(lua_State* lua, int index, const KnownOptions& known) {
  lua_pushnil(lua);
  while (lua_next(lua, index) != 0) {
    if (lua_type(lua, -2) == LUA_TSTRING) {
      check_option_name(text_at(lua, -2), known, config_state_of(lua).host());
    }
    lua_pop(lua, 1);
  }
}

}  // namespace

void warn_of_idle_backend_options(lua_State* lua, int index) {
  check_option_names(lua, index, {.function = "mcp.backend", .names = kBackendOptionNames});
}

void warn_of_idle_pool_options(lua_State* lua, int index,
                               std::optional<backend::TopologyKind> redis_kind) {
  KnownOptions known{.function = "mcp.pool", .names = kPoolOptionNames};
  if (redis_kind) {
    known.keys = config::script_pool_keys(*redis_kind);
  }
  check_option_names(lua, index, known);
}

}  // namespace kvferry::lua
