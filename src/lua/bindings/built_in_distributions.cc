#include "lua/bindings/built_in_distributions.h"

#include <algorithm>
#include <cstddef>
#include <limits>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/base/check.h"
#include "lua/stack.h"
#include "proxy/placement/placement.h"
#include "proxy/placement/ring_points.h"
#include "proxy/placement/spread_hash.h"

namespace kvferry::lua {
namespace {

using RingPoint = placement::HashRing::Point;

/// The start of a distribution's userdata. A ring's points follow it there, so that they count
/// towards the memory limit of the state.
struct ScriptDistribution {
  placement::ModuleDistribution caller{};
  std::uint32_t backends = 0;
  std::span<RingPoint> points{};  // Sorted.
};

std::uint32_t select_by_jump(std::uint64_t hash, void* context) {
  const std::uint32_t backends = static_cast<const ScriptDistribution*>(context)->backends;
  return backends == 0 ? placement::kNoServer : placement::jump_bucket(hash, backends);
}

std::uint32_t select_on_ring(std::uint64_t hash, void* context) {
  const std::span<const RingPoint> points = static_cast<const ScriptDistribution*>(context)->points;
  if (points.empty()) {
    return placement::kNoServer;
  }
  const auto next =
      std::ranges::lower_bound(points, static_cast<std::uint32_t>(hash), {}, &RingPoint::value);
  return (next == points.end() ? points.front() : *next).owner;
}

/// Returns the length of the list of backends, which is the first argument.
std::uint32_t check_backend_count(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const lua_Unsigned count = lua_rawlen(lua, 1);
  luaL_argcheck(lua, count <= placement::kRingPointsMax, 1, "too many backends");
  return static_cast<std::uint32_t>(count);
}

/// Pushes both results of a `new`.
ScriptDistribution& push_distribution(lua_State* lua, std::uint32_t backends, std::size_t points,
                                      std::uint32_t (*select)(std::uint64_t, void*)) {
  void* const memory =
      lua_newuserdatauv(lua, sizeof(ScriptDistribution) + points * sizeof(RingPoint), 0);
  ScriptDistribution* const made = std::construct_at(static_cast<ScriptDistribution*>(memory));
  *made = {.caller = {.select = select, .context = made},
           .backends = backends,
           .points = {reinterpret_cast<RingPoint*>(made + 1), points}};
  lua_pushlightuserdata(lua, &made->caller);
  return *made;
}

/// Replaces the backend at the top of the stack with its position in the pool, and the text from
/// which its points are computed. A script may have put any text in place of the port.
void replace_with_owner_and_label(lua_State* lua, placement::RingNaming naming) {
  const int backend = lua_gettop(lua);
  if (!lua_istable(lua, backend)) {
    raise(lua, "ring_hash: each backend must be a table with id, addr and port");
  }
  lua_getfield(lua, backend, "id");
  const lua_Integer id = lua_tointeger(lua, -1);
  lua_getfield(lua, backend, "addr");
  const char* const host = lua_tostring(lua, -1);
  lua_getfield(lua, backend, "port");
  const char* const port = lua_tostring(lua, -1);
  if (id < 1 || id > std::numeric_limits<std::int32_t>::max() || host == nullptr ||
      port == nullptr) {
    raise(lua, "ring_hash: each backend needs a positive id, an addr and a port");
  }
  if (naming == placement::RingNaming::Evcache) {
    lua_pushfstring(lua, "%s/%s:%s", host, host, port);
  } else if (naming == placement::RingNaming::Twemproxy && std::string_view(port) == "11211") {
    lua_pushstring(lua, host);
  } else {
    lua_pushfstring(lua, "%s:%s", host, port);
  }
  lua_replace(lua, backend + 1);
  lua_pushinteger(lua, id - 1);
  lua_replace(lua, backend);
  lua_settop(lua, backend + 1);
}

/// The table at `servers` has the owner and the label of each backend in turn. Nothing here raises.
void fill_ring(lua_State* lua, int servers, placement::RingNaming naming, std::uint32_t points,
               ScriptDistribution& ring) {
  std::vector<placement::RingServer> listed;
  for (lua_Integer i = 1; i <= ring.backends; ++i) {
    lua_rawgeti(lua, servers, 2 * i - 1);
    lua_rawgeti(lua, servers, 2 * i);
    listed.push_back({.label = std::string(text_at(lua, -1)),
                      .index = static_cast<std::uint32_t>(lua_tointeger(lua, -2))});
    lua_pop(lua, 2);
  }
  const placement::HashRing sorted(placement::memcached_ring_points(listed, naming, points));
  KVF_CHECK(sorted.points().size() <= ring.points.size());
  ring.points = ring.points.first(sorted.points().size());
  std::ranges::copy(sorted.points(), ring.points.begin());
}

}  // namespace

int new_jump(lua_State* lua) {
  push_distribution(lua, check_backend_count(lua), 0, &select_by_jump);
  return 2;
}

int new_ring(lua_State* lua) {
  const std::uint32_t backends = check_backend_count(lua);
  placement::RingNaming naming = placement::RingNaming::Default;
  std::uint32_t points = placement::kKetamaPointsPerServer;
  if (!lua_isnoneornil(lua, 2)) {
    luaL_checktype(lua, 2, LUA_TTABLE);
    read_ring_options(lua, naming, points);
  }
  const std::uint64_t all_points = std::uint64_t{points} * backends;
  if (all_points > placement::kRingPointsMax) {
    raise_format(lua, "ring_hash: a ring has at most %d points; lower obuckets",
                 static_cast<int>(placement::kRingPointsMax));
  }
  lua_newtable(lua);
  const int servers = lua_gettop(lua);
  for (lua_Integer i = 1; i <= backends; ++i) {
    lua_rawgeti(lua, 1, i);
    replace_with_owner_and_label(lua, naming);
    lua_rawseti(lua, servers, 2 * i);
    lua_rawseti(lua, servers, 2 * i - 1);
  }
  fill_ring(lua, servers, naming, points,
            push_distribution(lua, backends, all_points, &select_on_ring));
  return 2;
}

void read_ring_options(lua_State* lua, placement::RingNaming& naming, std::uint32_t& points) {
  if (lua_getfield(lua, 2, "omode") != LUA_TNIL) {
    const std::string_view mode = check_text(lua, -1);
    if (mode == "default") {
      naming = placement::RingNaming::Default;
    } else if (mode == "ketama") {
      naming = placement::RingNaming::Ketama;
    } else if (mode == "twemproxy") {
      naming = placement::RingNaming::Twemproxy;
    } else if (mode == "evcache") {
      naming = placement::RingNaming::Evcache;
    } else {
      raise(lua, "ring_hash: bad omode argument");
    }
  }
  if (lua_getfield(lua, 2, "obuckets") != LUA_TNIL) {
    const lua_Integer given = luaL_checkinteger(lua, -1);
    if (given < 1 || given > std::numeric_limits<std::int32_t>::max()) {
      raise(lua, "ring_hash: option argument must be a positive integer");
    }
    points = static_cast<std::uint32_t>(given);
  }
  lua_pop(lua, 2);
}

}  // namespace kvferry::lua
