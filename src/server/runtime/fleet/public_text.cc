#include "server/runtime/fleet/public_text.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fmt/format.h>
#include <string_view>
#include <utility>

#include "config/ring/dynomite_writer.h"
#include "config/routes/route_reader.h"
#include "config/show.h"
#include "core/base/text.h"
#include "core/base/text_file.h"
#include "lua/routelib.h"
#include "lua/script_file.h"
#include "server/runtime/fleet/placed_pools.h"

namespace kvferry::runtime {
namespace {

constexpr auto kSecretWords =
    std::to_array<std::string_view>({"pass", "pwd", "auth", "secret", "token", "credential"});

std::string without_password_hashes(std::string_view user_line) {
  std::string text;
  for (const std::string_view rule : base::split_words(user_line)) {
    text.append(rule.starts_with('#') ? "#" : rule).push_back(' ');
  }
  return text;
}

struct LuaToken {
  enum class Kind : std::uint8_t { Code, Literal, Ignored };

  Kind kind = Kind::Code;
  std::string_view text{};
};

bool is_lua_word_byte(char byte) {
  return byte == '_' || (byte >= '0' && byte <= '9') ||
         (base::to_lower(byte) >= 'a' && base::to_lower(byte) <= 'z');
}

/// Returns the size of the long bracket, such as [==[text]==], at the start of `rest`, or 0.
std::size_t long_bracket_size(std::string_view rest) {
  const std::size_t second = rest.find_first_not_of('=', 1);
  if (!rest.starts_with('[') || second == std::string_view::npos || rest[second] != '[') {
    return 0;
  }
  const std::string closing = "]" + std::string(second - 1, '=') + "]";
  const std::size_t end = rest.find(closing);
  return end == std::string_view::npos ? rest.size() : end + closing.size();
}

/// `rest` must not be empty. An operator or a number may come in several tokens.
LuaToken first_lua_token(std::string_view rest) {
  using enum LuaToken::Kind;
  const char first = rest.front();
  if (rest.starts_with("--")) {
    const std::size_t size = long_bracket_size(rest.substr(2));
    return {Ignored, rest.substr(0, size != 0 ? size + 2 : rest.find('\n'))};
  }
  if (const std::size_t size = long_bracket_size(rest); size != 0) {
    return {Literal, rest.substr(0, size)};
  }
  std::size_t size = 1;
  if (first == '"' || first == '\'') {
    while (size < rest.size() && rest[size] != first) {
      size += rest[size] == '\\' ? 2U : 1U;
    }
    return {Literal, rest.substr(0, size + 1)};
  }
  while (is_lua_word_byte(first) && size < rest.size() && is_lua_word_byte(rest[size])) {
    ++size;
  }
  const bool is_blank = static_cast<unsigned char>(first) <= ' ';
  return {is_blank ? Ignored : first >= '0' && first <= '9' ? Literal : Code, rest.substr(0, size)};
}

/// A sequence of tokens, with and without its literals.
struct LuaTexts {
  void add(const LuaToken& token) {
    whole.append(token.text).push_back(' ');
    code.append(token.kind == LuaToken::Kind::Literal ? "?" : token.text).push_back(' ');
  }
  bool mentions_secret() const {
    const std::string lower = base::lower_case(whole);
    return std::ranges::any_of(
        kSecretWords, [&](std::string_view word) { return lower.find(word) != std::string::npos; });
  }

  std::string whole{};
  std::string code{};
};

/// Adds what the braces of each `routes{...}` enclose to `routes`, and other tokens to `others`.
void split_lua_source(std::string_view rest, LuaTexts& routes, LuaTexts& others) {
  std::array<std::string_view, 2> previous{};  // The last token is at index 0.
  int depth = 0;
  while (!rest.empty()) {
    const LuaToken token = first_lua_token(rest);
    rest.remove_prefix(token.text.size());
    if (token.kind == LuaToken::Kind::Ignored) {
      continue;
    }
    const bool follows_routes = previous[previous[0] == "(" ? 1 : 0] == "routes";
    depth += token.text == "{" && (depth != 0 || follows_routes) ? 1 : 0;
    (depth != 0 ? routes : others).add(token);
    depth -= token.text == "}" && depth != 0 ? 1 : 0;
    previous = {token.text, previous[0]};
  }
}

/// The writer takes passwords from a PoolConfig's secrets, which stay unset, and not from
/// `options`.
std::string public_text_of_redis_pool(const backend::PoolOptions& options) {
  config::Model model;
  config::PoolConfig& pool = model.pools.emplace_back();
  pool.name = "redis";
  pool.dialect = config::Dialect::Kvferry;
  pool.protocol = config::PoolProtocol::Redis;
  pool.options = options;
  pool.options.placement = {};  // Scripts have distributions for which YAML has no words.
  return config::to_yaml(model, config::YamlForm::Changes);
}

std::string public_text_of_backend(const pool::McpBackendOptions& backend) {
  return fmt::format("{} {} {} {} {} {} {} {} {} {} {} {} {}\n", backend.label, backend.host,
                     backend.port, backend.connect_timeout.count(), backend.read_timeout.count(),
                     backend.retry_waittime.count(), backend.failure_limit, backend.depth_limit,
                     backend.flap_time.count(), backend.tcp_keepalive, backend.is_tls,
                     backend.is_down, backend.connections);
}

std::string public_text_of_placement(const placement::PlacementOptions& options) {
  return fmt::format("{} {} {} {} {} {} {}\n", static_cast<int>(options.hash),
                     static_cast<int>(options.distribution), static_cast<int>(options.filter),
                     options.hash_tag, options.hash_seed, static_cast<int>(options.ring_naming),
                     options.ring_points);
}

}  // namespace

std::string public_text_of(const Configuration& configuration) {
  config::Model model = configuration.model;
  for (config::UserLine& user : model.process.users) {
    user.text = without_password_hashes(user.text);
  }
  // A command of kvferry may build a route that no file can have.
  std::erase_if(model.process.routes, [](const config::RouteConfig& entry) {
    const route::RouteKind kind = entry.spec.kind;
    return kind != route::RouteKind::Pool &&
           std::ranges::count(config::route_kinds(), kind, &config::RouteKindInfo::kind) == 0;
  });
  if (model.process.lua) {
    model.process.lua->argument.reset();  // read_public_scripts() decides about it.
  }
  if (!configuration.node) {
    return config::to_yaml(model, config::YamlForm::Changes);
  }
  // The node's own pool has the settings that a NodeConfig lacks, so it is written like any other.
  for (config::PoolConfig& pool : model.pools) {
    pool.dialect = config::Dialect::Kvferry;
  }
  return config::node_to_yaml({.node = *configuration.node}, std::move(model),
                              config::YamlForm::Changes);
}

std::string public_text_of_lua(const std::vector<std::string>& sources) {
  LuaTexts routes;
  LuaTexts others;
  for (const std::string& source : sources) {
    split_lua_source(source, routes, others);
  }
  if (routes.mentions_secret()) {
    return routes.code + others.code;
  }
  return routes.whole + (others.mentions_secret() ? others.code : others.whole);
}

std::string read_public_scripts(const config::LuaOptions& options) {
  std::vector<std::string> paths = options.files;
  std::vector<std::string> sources;
  if (options.argument && std::erase_if(paths, lua::is_routelib) != 0) {
    paths.push_back(*options.argument);
  } else if (options.argument) {
    sources.push_back("[=====[" + *options.argument + "]=====]");  // It counts as a string.
  }
  for (const std::string& path : paths) {
    // Reading a pipe would take its content away from the load.
    if (std::error_code error; std::filesystem::is_regular_file(path, error)) {
      const auto source = base::read_text_file(path, lua::kDecodedScriptBytesMax);
      sources.push_back(source ? *source : std::string());
    }
  }
  return public_text_of_lua(sources);
}

std::string public_text_of(const lua::ConfigValue& value) {
  std::string text;
  for (const auto& [name, pool] : script_pools_of(value)) {
    text += name + "\n";
    if (const auto* const redis = std::get_if<lua::ConfigValue::RedisPool>(&pool->value)) {
      text += public_text_of_placement((*redis)->options.placement);
      text += public_text_of_redis_pool((*redis)->options);
      continue;
    }
    const pool::McpPoolOptions& options = *std::get<lua::ConfigValue::Pool>(pool->value);
    text += public_text_of_placement(options.placement);
    for (const auto& backend : options.backends) {
      text += public_text_of_backend(*backend);
    }
  }
  return text;
}

}  // namespace kvferry::runtime
