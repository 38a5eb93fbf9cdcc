#include "config/loader.h"

#include <algorithm>
#include <filesystem>
#include <fmt/format.h>
#include <map>
#include <set>
#include <strings.h>
#include <system_error>
#include <tuple>

#include "config/access_reader.h"
#include "config/advice/key_advice.h"
#include "config/advice/model_advice.h"
#include "config/cache_needs.h"
#include "config/keys/key_table.h"
#include "config/pools/diversion_rules.h"
#include "config/pools/pool_reader.h"
#include "config/routes/lua_reader.h"
#include "config/routes/route_reader.h"
#include "config/rules.h"
#include "config/syntax/secret.h"
#include "config/syntax/source.h"
#include "config/syntax/suggest.h"
#include "config/syntax/yaml_tree.h"
#include "core/base/result.h"
#include "core/base/text_file.h"

namespace kvferry::config {
namespace {

/// Reads the files of one configuration one after the other into one model.
class Loading {
 public:
  Loading() = default;
  /// Uses `ring` as the pool that represents the ring node in the files.
  explicit Loading(PoolConfig ring) : has_ring_(true) {
    taken_.pools.emplace(ring.name, ring.where);
    for (const ListenerOptions& listener : ring.listeners) {
      taken_.addresses.emplace(
          listener.endpoint.to_string(),
          TakenNames::Address{fmt::format("pool '{}'", ring.name), ring.where});
    }
    model_.pools.push_back(std::move(ring));
  }

  void read(const NamedText& file) {
    if (state_.problems.is_full()) {
      return;
    }
    Source source(file.name, file.text);
    if (const std::optional<Tree> tree = read_document(source, state_.problems)) {
      read(tree->root(), source);
    }
  }

  void read(const Node* root, const Source& source) {
    Reader reader(source, state_);
    read_root(root, source, reader);
  }

  void read_mcrouter(const Node& root, const Source& source) {
    state_.is_mcrouter = true;
    read(&root, source);
  }

  void fail_file(const std::string& path, std::string message) {
    state_.problems.add({.code = "E-file", .where = {path}, .message = std::move(message)});
  }

  /// Reads the files that hold secrets, and adds W40 and W45. load_text() leaves this out.
  void read_secrets() {
    if (state_.problems.has_errors()) {
      return;  // A ring node's file is loaded twice, and the first attempt ends here.
    }
    model_.process.secret_files = read_secret_files(model_);
    for (SecretUse& use : secrets_of(model_)) {
      if (use.key == "token") {
        use.where = state_.process_keys_seen["admin.token"].where;
      }
      if (is_exposed(use.secret)) {
        warn(use, "W40", fmt::format("others may read the secret in '{}'", use.secret.text),
             fmt::format("chmod 600 {}", use.secret.text));
      }
      if (std::string flaw = find_secret_flaw(use.secret, model_.process.secret_files);
          !flaw.empty()) {
        warn(use, "W45", std::move(flaw), {});
      }
      const base::Result<Passwords> both = read_passwords(use.secret, model_.process.secret_files);
      if ((use.key == "token" || use.key == "users") && both && !both->previous.empty()) {
        warn(
            use, "W45",
            fmt::format("only 'redis_auth' accepts the previous password in '{}'", use.secret.text),
            use.key == "users" ? "give the user a second password rule" : "remove that line");
      }
    }
  }

  /// Opens the certificate and key files, which is why load_text() leaves this out.
  void check_tls() {
    for (const TlsUse& use : state_.tls_uses) {
      check_tls_files(use, state_.problems);
    }
  }

  Loaded finish(bool reads_files) {
    check_references();
    add_ipv4_listeners(taken_, model_);
    if (!state_.problems.has_errors()) {
      settle_diversions(model_, taken_.default_waits, state_.problems);
      warn_of_loops(model_, state_);
      refuse_path_mistakes(model_, state_);
      check_users(model_, reads_files, state_);
    }
    Loaded loaded;
    if (!state_.problems.has_errors()) {
      loaded.model = std::move(model_);
    }
    loaded.problems = state_.problems.take();
    loaded.rings_built = taken_.spread.rings_built();
    loaded.references_checked = references_checked_;
    return loaded;
  }

 private:
  void warn(const SecretUse& use, std::string_view code, std::string message, std::string hint) {
    Problem problem;
    problem.severity = Severity::Warning;
    problem.code = code;
    problem.where = use.where;
    problem.pool = use.pool;
    problem.key = use.key;
    problem.message = std::move(message);
    problem.hint = std::move(hint);
    state_.problems.add(std::move(problem));
  }

  void read_root(const Node* root, const Source& source, Reader& reader) {
    reader.leave_pool();
    if (root == nullptr || root->is_absent()) {
      state_.problems.add({.code = "E-root",
                           .where = {source.name(), 1, 1},
                           .message = "no pools in this file",
                           .source_line = source.line(1)});
      return;
    }
    if (!root->is_mapping()) {
      reader.fail(*root, "E-root", "",
                  fmt::format("the file must be a mapping of pools, found {}",
                              root->is_sequence() ? "a sequence" : "text"),
                  "begin with the name of a pool and a colon");
      return;
    }
    for (const Node::Entry& entry : root->entries) {
      if (reader.is_full()) {
        return;
      }
      if (entry.key->text == kProcessKey) {
        reader.leave_pool();
        read_process(entry, reader);
      } else if (has_ring_ && choose_dialect(*entry.value).dialect == Dialect::Dynomite) {
        refer_to_store(entry, reader);
      } else {
        read_one_pool(entry, reader);
      }
    }
  }

  void refer_to_store(const Node::Entry& ring, Reader& reader) const {
    if (const Node::Entry* const store = ring.value->find("store")) {
      reader.enter_pool(ring.key->text, Dialect::Dynomite, false);
      reader.refer_to_pool(*store->value, model_.pools.front().is_redis(), PoolUse::Store);
    }
  }

  void read_one_pool(const Node::Entry& entry, Reader& reader) {
    if (const std::optional<KeyAdvice> advice = advise_on_top_level(entry)) {
      reader.leave_pool();
      reader.fail(
          *entry.key, "E-unknown", entry.key->text,
          fmt::format("'{}' is not a pool; {}", printable(entry.key->text, 80), advice->text),
          advice->hint);
      taken_.pools.emplace(entry.key->text, reader.position(*entry.key));
      return;
    }
    std::optional<PoolDraft> pool = read_pool(*entry.key, *entry.value, reader);
    if (pool) {
      finish_pool(*pool, reader, taken_);
      model_.pools.push_back(std::move(pool->config));
    }
  }

  void read_process(const Node::Entry& entry, Reader& reader) {
    if (!entry.value->is_mapping()) {
      const bool is_absent = entry.value->is_absent();
      reader.fail(
          is_absent ? *entry.key : *entry.value, is_absent ? "E-empty" : "E-type", kProcessKey,
          is_absent
              ? "'kvferry' has no value"
              : fmt::format("'kvferry' must be a mapping, found {}", entry.value->kind_text()));
      return;
    }
    reader.read_mapping(*entry.value, process_keys(), {.noun = "'kvferry'", .is_process = true},
                        model_.process);
    check_admin(entry, reader);
    if (const Node::Entry* routes = entry.value->find("routes");
        routes != nullptr && routes->value->is_sequence()) {
      read_routes(*routes->value, reader, taken_, model_.process.routes);
    }
    if (const Node::Entry* lua = entry.value->find("lua");
        lua != nullptr && lua->value->is_mapping()) {
      read_lua(*lua, reader, taken_, model_.process);
    }
  }

  void check_admin(const Node::Entry& entry, Reader& reader) {
    const Node::Entry* admin = entry.value->find("admin");
    if (admin == nullptr || !admin->value->is_mapping()) {
      return;
    }
    const bool is_known = state_.process_keys_seen.contains("admin.listen");
    if (!is_known) {
      reader.fail(*admin->key, "E-missing", "listen", "'listen' is missing in 'admin'",
                  "add an address such as listen: 127.0.0.1:9115");
      return;
    }
    const Node::Entry* listen = admin->value->find("listen");
    if (model_.process.admin && listen != nullptr) {
      check_admin_address(*listen->value, model_.process.admin->endpoint, reader);
    }
  }

  void check_admin_address(const Node& node, const Endpoint& endpoint, Reader& reader) {
    if (endpoint == Endpoint{} || (!endpoint.is_unix() && endpoint.port == 0)) {
      return;
    }
    taken_.add_address(endpoint.to_string(), "pool 'kvferry: admin'", node, reader);
  }

  /// Checks the pools that routes and gutters name. This comes last, because routes and pools may
  /// appear in any order and in several files.
  void check_references() {
    std::map<std::string_view, const PoolConfig*> pools;
    for (const PoolConfig& pool : model_.pools) {
      pools.emplace(pool.name, &pool);
    }
    for (const RouteConfig& entry : model_.process.routes) {
      if (pools.contains(entry.name)) {
        Problem problem;
        problem.code = "E-dup";
        problem.where = entry.where;
        problem.key = "name";
        problem.message =
            fmt::format("an entry of 'routes' and a pool are both called '{}'", entry.name);
        problem.hint = "their metrics would collide; give the entry a name of its own";
        state_.problems.add(std::move(problem));
      }
    }
    std::set<std::string_view> referenced;
    // A check looks at all routes, so repeating it for each of them would take minutes.
    std::set<std::tuple<std::string_view, PoolUse, bool, bool>> fitting;
    for (LoadState::PoolReference& reference : state_.pool_references) {
      referenced.insert(reference.name);
      const std::tuple use(std::string_view(reference.name), reference.use, reference.is_redis,
                           reference.need != nullptr);
      if (state_.problems.is_full() || fitting.contains(use)) {
        continue;
      }
      ++references_checked_;
      const auto pool = pools.find(reference.name);
      if (pool == pools.end()) {
        fail_reference(reference, pools);
      } else if (!check_fit(reference, *pool->second)) {
        continue;
      } else if (reference.need != nullptr && !pool->second->holds_cache()) {
        state_.problems.add(refuse_data(reference.problem, *reference.need, *pool->second));
      } else {
        fitting.insert(use);
      }
    }
    for (LoadState::PoolReference& lonely : state_.pools_without_listener) {
      // Scripts may name any pool.
      if (!model_.process.lua && !state_.has_unread_routes && !referenced.contains(lonely.name)) {
        state_.problems.add(std::move(lonely.problem));
      }
    }
  }

  bool is_below_tracked_cache(std::string_view pool) const {
    bool is_below = false;
    const auto find_pool = [&](const route::RouteSpec& spec) {
      is_below = is_below || (spec.kind == route::RouteKind::Pool && spec.pool_name == pool);
    };
    for (const RouteConfig& entry : model_.process.routes) {
      route::for_each_route(entry.spec, [&](const route::RouteSpec& spec) {
        if (spec.near.is_tracked) {
          route::for_each_route(spec, find_pool);
        }
      });
    }
    return is_below;
  }

  /// Returns whether `pool` suits the use that `reference` makes of it, and reports an error if
  /// not.
  bool check_fit(LoadState::PoolReference& reference, const PoolConfig& pool) {
    Problem& problem = reference.problem;
    const bool is_gutter = reference.use == PoolUse::Gutter;
    const bool is_store = reference.use == PoolUse::Store;
    const bool is_foreign =
        pool.protocol != PoolProtocol::Store && pool.is_redis() != reference.is_redis;
    const std::string_view wanted = reference.is_redis ? "redis" : "memcache";
    const std::string_view spoken = reference.is_redis ? "memcache" : "redis";
    problem.names_pool = true;
    if (pool.options.redis.auth_mode == backend::AuthMode::Passthrough) {
      problem.message = fmt::format(
          "pool '{}' has 'auth_mode: passthrough': its servers authenticate each client, so it can "
          "be used only through its own listeners",
          pool.name);
      problem.hint = "write auth_mode: proxy there";
    } else if (is_gutter && pool.options.on_down == backend::OnDown::Pool) {
      problem.message = fmt::format(
          "pool '{}' cannot be a gutter, because it has a gutter of its own", pool.name);
      problem.hint = "give it another on_down";
    } else if ((is_gutter || is_store) && pool.is_ring()) {
      problem.message = fmt::format("'{}' is a ring, which cannot be a {}", pool.name, problem.key);
      problem.names_pool = false;
      problem.hint = "name a pool of servers, or one with protocol: store";
    } else if (is_store && pool.has_topology()) {
      problem.message = fmt::format(
          "pool '{}' cannot be the store of a ring node, because its servers can change",
          pool.name);
      problem.hint = "name a pool with a fixed list of 'servers'";
    } else if (!is_gutter && !is_store &&
               (pool.protocol == PoolProtocol::Store || pool.is_ring()) &&
               is_below_tracked_cache(pool.name)) {
      problem.message = fmt::format(
          "'{}' does not report changed keys, which a near cache with 'mode: tracked' needs",
          pool.name);
      problem.hint = "name a pool of Redis servers, or write mode: ttl";
    } else if (is_store && is_foreign) {
      problem.message =
          fmt::format("pool '{}' speaks {}, but this ring speaks {}", pool.name, spoken, wanted);
      problem.hint = fmt::format("write data_store: {}, or name another pool", spoken);
    } else if (is_foreign) {
      problem.message =
          fmt::format("pool '{}' speaks {}, but {} serves {} clients", pool.name, spoken,
                      is_gutter ? "this one" : "this entry of routes", wanted);
      problem.hint =
          is_gutter ? "name another pool, or one with protocol: store"
                    : fmt::format("write protocol: {} in the entry, or name another pool", spoken);
    } else {
      return true;
    }
    problem.code = "E-range";
    state_.problems.add(std::move(problem));
    return false;
  }

  void fail_reference(LoadState::PoolReference& reference,
                      const std::map<std::string_view, const PoolConfig*>& pools) {
    if (taken_.pools.contains(reference.name)) {
      return;  // The pool exists but is invalid, which has already been reported.
    }
    std::vector<std::string_view> names;
    names.reserve(pools.size());
    for (const auto& [name, pool] : pools) {
      names.push_back(name);
    }
    reference.problem.hint = reference.use == PoolUse::Store
                                 ? "declare it in this file, beside the node"
                                 : hint_for(reference.name, names);
    state_.problems.add(std::move(reference.problem));
  }

  static std::string hint_for(std::string_view name, const std::vector<std::string_view>& pools) {
    if (name == "null") {
      return "write {null: {}} for the route of this name";
    }
    const std::string_view near = suggest(name, pools);
    return near.empty() ? "a route is the name of a pool, or a mapping with the kind of a route"
                        : fmt::format("did you mean '{}'?", near);
  }

  LoadState state_;
  TakenNames taken_;
  Model model_;
  std::size_t references_checked_ = 0;
  bool has_ring_ = false;
};

/// Returns the sorted *.yml files of `path` if it is a directory, and otherwise `path` itself.
std::vector<std::string> expand(const std::string& path, Loading& loading) {
  std::error_code error;
  if (!std::filesystem::is_directory(path, error)) {
    return {path};
  }
  std::vector<std::string> files;
  std::filesystem::directory_iterator entry(path, error);
  for (; !error && entry != std::filesystem::directory_iterator(); entry.increment(error)) {
    const std::string extension = entry->path().extension().string();
    if (extension == ".yml") {
      files.push_back(entry->path().string());
    } else if (::strcasecmp(extension.c_str(), ".yml") == 0 ||
               ::strcasecmp(extension.c_str(), ".yaml") == 0) {
      // Skipping the file could leave out the users, and so open every listener.
      loading.fail_file(entry->path().string(),
                        "the name of this file does not end with .yml; rename it, or move it out "
                        "of the directory");
    }
  }
  std::sort(files.begin(), files.end());
  return files;
}

/// Adds the checks that look at the files which the configuration names.
Loaded finish_with_files(Loading& loading) {
  loading.read_secrets();
  loading.check_tls();
  return loading.finish(true);
}

Loaded load_files(const std::vector<std::string>& paths, Loading loading) {
  std::vector<std::string> files;
  for (const std::string& path : paths) {
    const std::vector<std::string> expanded = expand(path, loading);
    if (expanded.empty()) {
      loading.fail_file(path, fmt::format("no file in directory '{}' ends with .yml", path));
    }
    for (const std::string& file : expanded) {
      base::Result<std::string> text = base::read_text_file(file, kFileBytesMax);
      files.push_back(file);
      if (text) {
        loading.read({file, std::move(*text)});
      } else {
        loading.fail_file(file, text.error().text());
      }
    }
  }
  Loaded loaded = finish_with_files(loading);
  loaded.files = std::move(files);
  return loaded;
}

}  // namespace

std::string Loaded::text() const {
  std::string out;
  for (const Problem& problem : problems) {
    out += to_text(problem);
  }
  return out;
}

Loaded load_texts(std::vector<NamedText> texts) {
  Loading loading;
  std::vector<std::string> files;
  for (NamedText& file : texts) {
    loading.read(file);
    files.push_back(std::move(file.name));
  }
  Loaded loaded = loading.finish(false);
  loaded.files = std::move(files);
  return loaded;
}

Loaded load_text(std::string name, std::string text) {
  return load_texts({{std::move(name), std::move(text)}});
}

Loaded load(const std::vector<std::string>& paths) {
  return load_files(paths, Loading());
}

Loaded load_tree(const Node& root, const Source& source) {
  Loading loading;
  loading.read_mcrouter(root, source);
  return finish_with_files(loading);
}

Loaded load_as_file(const NamedText& text, std::optional<PoolConfig> ring) {
  Loading loading = ring ? Loading(*std::move(ring)) : Loading();
  loading.read(text);
  return finish_with_files(loading);
}

Loaded load_beside_ring(const std::vector<std::string>& paths, PoolConfig ring) {
  return load_files(paths, Loading(std::move(ring)));
}

}  // namespace kvferry::config
