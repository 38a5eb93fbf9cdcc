#include "lua/bindings/placement_bindings.h"

#include <iterator>
#include <memory>

#include "config/choices.h"
#include "lua/bindings/built_in_distributions.h"
#include "lua/bindings/redis_objects.h"
#include "lua/config_state.h"
#include "proxy/placement/key_hash.h"

namespace kvferry::lua {

using pool::McpPoolOptions;

namespace {

constexpr lua_Integer kFilterBytesMin = 2;
constexpr lua_Integer kFilterBytesMax = 5;
constexpr const char* kHashType = "mcp.hash";

/// Redis pools may use these distributions as well as memcached's two. In the Lua table of each,
/// the field `new` holds its index in kRedisDistributions.
struct NamedDistribution {
  const char* name;
  placement::DistributionKind kind;
};
constexpr NamedDistribution kRedisDistributions[] = {
    {"dist_ketama", placement::DistributionKind::Ketama},
    {"dist_modula", placement::DistributionKind::Modula},
    {"dist_random", placement::DistributionKind::Random},
    {"dist_rendezvous", placement::DistributionKind::Rendezvous},
};

bool read_redis_distribution(lua_State* lua, placement::PlacementOptions& placement) {
  bool is_one = false;
  if (lua_getfield(lua, 2, "dist") == LUA_TTABLE) {
    is_one = lua_getfield(lua, -1, "new") == LUA_TNUMBER;
    const auto place = static_cast<std::size_t>(lua_tointeger(lua, -1));
    if (is_one && place < std::size(kRedisDistributions)) {
      placement.distribution = kRedisDistributions[place].kind;
    }
    lua_pop(lua, 1);
  }
  lua_pop(lua, 1);
  return is_one;
}

/// Returns the light userdata at the top of the stack, or null if that cannot come from a C module.
const void* module_part_at(lua_State* lua) {
  return lua_islightuserdata(lua, -1) && !is_redis_null(lua, -1) ? lua_touserdata(lua, -1)
                                                                 : nullptr;
}

/// Pushes the backends as a module's `new` expects them.
void push_module_backends(lua_State* lua, const McpPoolOptions& options) {
  lua_createtable(lua, static_cast<int>(options.backends.size()), 0);
  lua_Integer id = 0;
  for (const auto& backend : options.backends) {
    lua_newtable(lua);
    lua_pushinteger(lua, ++id);
    lua_setfield(lua, -2, "id");
    push_text(lua, backend->host);
    lua_setfield(lua, -2, "addr");
    push_text(lua, backend->port);
    lua_setfield(lua, -2, "port");
    lua_rawseti(lua, -2, id);
  }
}

/// Calls the `new` of a module, which is at the top of the stack. It returns a userdata, and a
/// pointer to a placement::ModuleDistribution that is valid while that userdata lives.
void make_module_distribution(lua_State* lua, McpPoolOptions& options) {
  lua_pushvalue(lua, -1);
  push_module_backends(lua, options);
  lua_pushvalue(lua, 2);
  lua_call(lua, 2, 2);
  const auto* const made = static_cast<const placement::ModuleDistribution*>(module_part_at(lua));
  if (lua_type(lua, -2) != LUA_TUSERDATA || made == nullptr || made->select == nullptr) {
    raise(lua, "mcp.pool: dist.new must return a userdata and a pointer to its proxy_hash_caller");
  }
  lua_pop(lua, 1);
  const int owner = luaL_ref(lua, LUA_REGISTRYINDEX);
  options.placement.module_distribution = std::make_shared<placement::ModuleDistribution>(*made);
  config_state_of(lua).keep_while_used(owner, options.placement.module_distribution);
}

/// `of_memcached` is the pool that has `placement`, or null for a Redis pool.
void read_distribution(lua_State* lua, placement::PlacementOptions& placement,
                       McpPoolOptions* of_memcached) {
  placement.distribution = placement::DistributionKind::Jump;
  if (lua_getfield(lua, 2, "dist") != LUA_TNIL) {
    if (lua_istable(lua, -1) == 0 || lua_getfield(lua, -1, "new") == LUA_TNIL) {
      raise(lua, "key distribution object missing 'new' function");
    }
    const lua_CFunction function = lua_tocfunction(lua, -1);
    if (function == &new_ring) {
      placement.distribution = placement::DistributionKind::RingMemcached;
    } else if (lua_isfunction(lua, -1) == 0) {
      raise(lua,
            "key distribution object must be mcp.dist_jump_hash, mcp.dist_ring_hash or a module");
    } else if (function != &new_jump) {
      if (of_memcached == nullptr) {
        raise(lua,
              "mcp.pool: a module's dist is only for memcached pools; use one of mcp.dist_...");
      }
      make_module_distribution(lua, *of_memcached);
    }
    lua_pop(lua, 1);
  }
  lua_pop(lua, 1);
}

void read_hash(lua_State* lua, placement::PlacementOptions& placement) {
  placement.hash = placement::HashKind::Xxh3;
  lua_getfield(lua, 2, "hash");
  if (const void* const of_module = module_part_at(lua)) {
    placement.module_hash = *static_cast<const placement::ModuleHash*>(of_module);
  } else if (!lua_isnil(lua, -1)) {
    placement.hash = *static_cast<placement::HashKind*>(luaL_checkudata(lua, -1, kHashType));
  }
  if (lua_getfield(lua, 2, "seed") != LUA_TNIL) {
    placement.hash_seed = placement::hash_xxh3(check_text(lua, -1), 0);
  }
  lua_pop(lua, 2);
}

void read_filter(lua_State* lua, placement::PlacementOptions& placement) {
  placement.filter = placement::KeyFilter::HashTag;  // Without a tag, the whole key is hashed.
  if (lua_getfield(lua, 2, "filter") != LUA_TNIL) {
    const std::string_view name = check_text(lua, -1);
    if (name == "stop") {
      placement.filter = placement::KeyFilter::MemcachedStop;
    } else if (name == "tags") {
      placement.filter = placement::KeyFilter::MemcachedTags;
    } else {
      raise_format(lua, "unknown hash filter specified: %s", lua_tostring(lua, -1));
    }
    if (lua_getfield(lua, 2, "filter_conf") != LUA_TSTRING) {
      raise(lua, "hash filter requires 'filter_conf' string");
    }
    const std::string_view conf = text_at(lua, -1);
    if (conf.size() < kFilterBytesMin || conf.size() > kFilterBytesMax) {
      raise(lua, "hash filter conf must be between 2 and 5 characters");
    }
    placement.hash_tag.assign(
        placement.filter == placement::KeyFilter::MemcachedTags ? conf.substr(0, 2) : conf);
    lua_pop(lua, 1);
  }
  lua_pop(lua, 1);
}

/// Reads the placement options other than the distribution, which must be set.
void read_placement(lua_State* lua, placement::PlacementOptions& placement) {
  read_hash(lua, placement);
  read_filter(lua, placement);
  if (placement.distribution == placement::DistributionKind::RingMemcached) {
    read_ring_options(lua, placement.ring_naming, placement.ring_points);
  }
}

/// The first hashes of config::kHashWords are twemproxy's, and scripts know them as mcp.hash_NAME.
constexpr std::size_t kTwemproxyHashes = 12;

void push_hash(lua_State* lua, placement::HashKind kind) {
  push_userdata<placement::HashKind>(lua, kHashType, kind);
}

}  // namespace

void read_memcached_placement(lua_State* lua, McpPoolOptions& options) {
  read_distribution(lua, options.placement, &options);
  read_placement(lua, options.placement);
}

void read_redis_placement(lua_State* lua, placement::PlacementOptions& placement) {
  if (!read_redis_distribution(lua, placement)) {
    read_distribution(lua, placement, nullptr);
  }
  read_placement(lua, placement);
}

void define_placement_objects(lua_State* lua) {
  define_type(lua, kHashType, kNoFunctions, kNoFunctions);
  push_hash(lua, placement::HashKind::Xxh3);
  lua_setfield(lua, -2, "hash_xxhash");
  lua_newtable(lua);
  lua_pushcfunction(lua, &new_jump);
  lua_setfield(lua, -2, "new");
  lua_setfield(lua, -2, "dist_jump_hash");
  lua_newtable(lua);
  lua_pushcfunction(lua, &new_ring);
  lua_setfield(lua, -2, "new");
  push_hash(lua, placement::HashKind::Md5);
  lua_setfield(lua, -2, "hash");
  lua_setfield(lua, -2, "dist_ring_hash");
  lua_Integer place = 0;
  for (const NamedDistribution& distribution : kRedisDistributions) {
    lua_newtable(lua);
    lua_pushinteger(lua, place++);
    lua_setfield(lua, -2, "new");
    lua_setfield(lua, -2, distribution.name);
  }
  for (std::size_t i = 0; i < kTwemproxyHashes; ++i) {
    lua_pushliteral(lua, "hash_");
    push_text(lua, config::kHashWords[i]);
    lua_concat(lua, 2);
    push_hash(lua, static_cast<placement::HashKind>(i));
    lua_rawset(lua, -3);
  }
}

}  // namespace kvferry::lua
