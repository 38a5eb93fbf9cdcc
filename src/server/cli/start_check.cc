#include "server/cli/start_check.h"

#include <algorithm>
#include <filesystem>
#include <fmt/format.h>
#include <functional>
#include <map>
#include <memory>
#include <pwd.h>
#include <set>
#include <string_view>
#include <system_error>
#include <unistd.h>
#include <utility>

#include "config/advice/idle_keys.h"
#include "config/pools/diversion_rules.h"
#include "config/syntax/secret.h"
#include "core/base/log.h"
#include "core/base/memory_budget.h"
#include "core/base/resources/control_groups.h"
#include "core/base/resources/size_text.h"
#include "core/base/result.h"
#include "core/net/listen_address.h"
#include "core/net/loop.h"
#include "core/net/tls_context.h"
#include "core/net/uring_support.h"
#include "core/protocol/dnode/session_key.h"
#include "lua/routelib.h"
#include "proxy/backend/deletes/delete_log.h"
#include "ring/discovery/polled_provider.h"
#include "ring/discovery/provider.h"
#include "ring/managed/server_directory.h"
#include "ring/managed/server_trial.h"
#include "ring/node/peer_tls.h"
#include "server/runtime/pools/state_directory.h"
#include "server/runtime/scripts/script_trial.h"
#include "server/runtime/stores/flash_tier.h"
#include "server/runtime/worker/worker_set.h"
#include "store/durable/directory.h"
#include "store/durable/engine/tables.h"

namespace kvferry::cli {
namespace {

using config::Severity;

/// The key that a problem is about.
struct KeyPlace {
  std::string_view key;
  config::Position where{};  // If this has no file, the problem names the first one.
  std::string pool{};
};

/// The argument of the route library is a script too.
bool has_script_files(const config::LuaOptions& options) {
  return std::ranges::all_of(options.files, [&](const std::string& file) {
    if (lua::is_routelib(file)) {
      return !options.argument || access(options.argument->c_str(), R_OK) == 0;
    }
    return access(file.c_str(), R_OK) == 0;
  });
}

/// Keeps the contexts that the check opens. It makes no connection, so it has no handshakes.
class OpenedContexts final : public net::TlsMonitor {
 public:
  void on_tls_context(const net::TlsContextPtr& context) override { all_.push_back(context); }
  void on_tls_handshake(net::TlsRole /*role*/, bool /*is_resumed*/) override {}
  void on_tls_failure(net::TlsRole /*role*/, const std::string& /*label*/,
                      const net::TlsFailure& /*failure*/) override {}

  std::vector<net::TlsContextPtr> take() { return std::exchange(all_, {}); }

 private:
  std::vector<net::TlsContextPtr> all_;
};

class StartCheck {
 public:
  StartCheck(const config::Model& model, std::string file, Severity absence)
      : model_(model), file_(std::move(file)), absence_(absence) {}

  void check_secrets() {
    for (const config::SecretUse& use : config::secrets_of(model_)) {
      expect_here(config::read_secret(use.secret, model_.process.secret_files),
                  {use.key, use.where, use.pool});
    }
  }

  void check_memory_limit() {
    const runtime::WorkerSet workers(model_.process);  // It starts no thread yet.
    const std::string warning = workers.fit_memory_limit(model_.process.memory_limit_bytes).warning;
    if (!warning.empty()) {
      add(Severity::Warning, "W49", {"workers"}, warning);
    }
  }

  void check_settings() {
    for (const std::string& sentence : config::find_idle_store_keys(model_)) {
      add(Severity::Warning, config::kIdleCode, {"store"}, sentence);
    }
    if (model_.process.io == config::IoEngine::Uring) {
      expect_here(net::probe_uring(0), {"io"});
    }
    const std::string& user = model_.process.run_as;
    // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread runs yet.
    if (!user.empty() && getpwnam(user.c_str()) == nullptr) {
      // The key has no effect for other users, so it must not fail their check before a reload.
      add(geteuid() == 0 ? absence_ : Severity::Warning, "W48", {"run_as"},
          fmt::format("a start as root on this machine would fail: there is no user '{}'", user));
    }
  }

  void check_places() {
    const config::ProcessOptions& process = model_.process;
    for (const config::PoolConfig& pool : model_.pools) {
      check_listeners(pool.listeners, pool.name);
      check_delete_logs(pool);
      if (pool.durable.is_on()) {
        check_durable(pool);
      }
    }
    for (const config::RouteConfig& entry : process.routes) {
      check_listeners(entry.listeners, {});
    }
    if (process.lua) {
      check_listeners(process.lua->listeners, {});
    }
    if (process.admin) {
      check_address(process.admin->endpoint, {"admin"});
    }
    check_file(process.log.file, {"log"});
    check_file(process.store.snapshot, {"snapshot"});
    check_file(runtime::flash_file_path(process.store.flash.path), {"flash"});
    check_file(process.takeover_socket, {"takeover_socket"});
  }

  void check_node(const ring::NodeConfig& node, net::Loop& loop) {
    const auto place = [&](std::string_view key) {
      return KeyPlace{key, model_.pools.front().where, node.name};
    };
    if (node.peer_listen.is_set()) {
      check_address(node.peer_listen, place("dyn_listen"));
    }
    check_address(node.admin_listen, place("stats_listen"));
    if (node.convergence.is_on && node.convergence.has_hints) {
      check_hint_directory(node.convergence.hint_dir, place("hint_dir"));
    }
    if (node.managed.is_on()) {
      const ring::ServerDirectory directory(node.managed.directory);
      check_directory_of(directory.path(), place("managed"));
      claim_path(directory.path(), place("managed"));
      const auto program = directory.choose_program(node.managed.program);
      expect_here(program, place("managed"));
      if (program && !node.managed.config.empty()) {
        check_server_settings(*program, node, place("managed_config"));
      }
    }
    if (node.secure != ring::SecureOption::None) {
      expect_here(dnode::RingKey::open(node.pem_key_file), place("pem_key_file"));
    }
    expect_here(ring::open_peer_tls(node, &contexts_), place("peer_tls_cert"));
    warn_of_certificates([&](const net::TlsValidity& file) {
      return place(file.path == node.peer_tls.cert ? "peer_tls_cert"
                   : file.path == node.peer_tls.ca ? "peer_tls_ca"
                                                   : "peer_tls_profiles");
    });
    if (node.seed_provider == ring::SeedProvider::Simple) {
      return;
    }
    if (node.seed_provider == ring::SeedProvider::File) {
      check_seed_file(node, place("dyn_seed_options"));
    }
    const auto log = base::Log::open({});
    if (require(log, "E-file", place("dyn_seed_provider"))) {
      // A provider sends no requests until it is started.
      expect_here(
          ring::Provider::open(
              {.loop = loop, .log = **log, .on_changed = {}, .tls_monitor = &contexts_}, node),
          place("dyn_seed_provider"));
      warn_of_certificates([&](const net::TlsValidity&) { return place("dyn_seed_options"); });
    }
  }

  void check_scripts(const config::LuaOptions& options, net::Loop& loop) {
    std::vector<std::string> warnings;
    const base::Result<void> tried =
        runtime::try_scripts(options, model_, loop, contexts_, warnings);
    warn_of_certificates([](const net::TlsValidity&) { return KeyPlace{"lua"}; });
    if (has_script_files(options)) {
      require(tried, "E-lua", {"lua"});
    } else {
      expect_here(tried, {"lua"});
    }
    for (const std::string& warning : warnings) {
      add(Severity::Warning, "W47", {"lua"}, warning);
    }
  }

  /// Reports the error of `result`, if it has one. Returns true if it has none.
  template <typename Value>
  bool require(const base::Result<Value>& result, std::string_view code, const KeyPlace& place) {
    if (!result) {
      add(Severity::Error, code, place, result.error().text());
    }
    return result.has_value();
  }

  std::vector<config::Problem> take() { return problems_.take(); }

 private:
  /// Reports an error that may not occur on the server's own machine, such as a missing secret.
  template <typename Value>
  void expect_here(const base::Result<Value>& result, const KeyPlace& place) {
    if (!result) {
      predict_failure(place, result.error().text());
    }
  }

  void predict_failure(const KeyPlace& place, const std::string& cause) {
    add(absence_, "W48", place, "a start on this machine would fail: " + cause);
  }

  /// Warns once of each file of the contexts that were opened since the last call. The loader has
  /// already done so for the `tls` mappings.
  void warn_of_certificates(const std::function<KeyPlace(const net::TlsValidity&)>& place_of) {
    std::set<std::string> seen;
    for (const net::TlsContextPtr& context : contexts_.take()) {
      for (const net::TlsValidity& file : context->validities()) {
        const std::string warning = file.warning(base::WallTime::clock::now());
        if (!warning.empty() && seen.insert(warning).second) {
          add(Severity::Warning, "W41", place_of(file), warning);
        }
      }
    }
  }

  void check_server_settings(const ring::ServerProgram& program, const ring::NodeConfig& node,
                             const KeyPlace& place) {
    const auto tried =
        ring::try_server_settings(program, node.managed.config, node.convergence.version_db);
    expect_here(tried, place);
    if (const auto total = base::find_total_memory(base::kernel_files());
        tried && total && tried->memory_limit_bytes >= *total) {
      add(Severity::Warning, "W50", place,
          fmt::format(
              "maxmemory is {}, but this host or container has only {}, so the kernel would "
              "kill the server before it refuses a write; lower it, or add memory",
              base::size_text(tried->memory_limit_bytes), base::size_text(*total)));
    }
  }

  /// Reports `path` if an earlier key names the same file, however it is spelt.
  void claim_path(const std::string& path, const KeyPlace& place) {
    std::error_code error;
    const std::filesystem::path real =
        std::filesystem::weakly_canonical(std::filesystem::absolute(path, error), error);
    if (error || real.parent_path() == "/dev") {
      return;
    }
    if (const auto [first, is_new] = owners_.emplace(real / "", place.key); !is_new) {
      add(absence_, "W48", place,
          fmt::format("'{}' is also the path of '{}'; give each a path of its own", path,
                      first->second));
    }
  }

  /// Checks a file or socket that the server creates. An empty path means that there is none.
  void check_file(const std::string& path, const KeyPlace& place) {
    if (path.empty()) {
      return;
    }
    check_directory_of(path, place);
    claim_path(path, place);
    if (std::error_code error; std::filesystem::is_directory(path, error)) {
      add(absence_, "W48", place, fmt::format("'{}' is a directory; name a file in it", path));
    }
  }

  /// A node starts even without a usable seed file, so only a strict check fails.
  void check_seed_file(const ring::NodeConfig& node, const KeyPlace& place) {
    const std::string& path = node.seed_options.file;
    if (const auto seeds = ring::read_seed_file(path); !seeds) {
      // With `dyn_seeds`, a node may be meant to run before another program writes the file.
      const bool is_optional = !node.seeds.empty() && access(path.c_str(), F_OK) != 0;
      add(is_optional ? Severity::Warning : absence_, "W48", place,
          seeds.error().text() + "; the node takes no seed from this file until you correct that");
    }
  }

  void check_hint_directory(const std::string& path, const KeyPlace& place) {
    std::error_code error;
    if (std::filesystem::exists(path, error) && !std::filesystem::is_directory(path, error)) {
      add(absence_, "W48", place, fmt::format("'{}' is a file; name a directory", path));
    }
  }

  void check_listeners(const std::vector<config::ListenerOptions>& listeners,
                       const std::string& pool) {
    for (const config::ListenerOptions& listener : listeners) {
      check_address(listener.endpoint, {"listen", listener.where, pool});
    }
  }

  void check_delete_logs(const config::PoolConfig& pool) {
    const KeyPlace place{"delete_log", pool.where, pool.name};
    backend::PoolOptions options = pool.options;
    options.diversion = config::diversion_of(model_, pool);
    if (const auto settled = runtime::settle_delete_log(options); pool.has_servers() && !settled) {
      settled.error().code() == base::ErrorCode::NotFound
          ? add(Severity::Error, "E-missing", place, settled.error().text())
          : predict_failure(place, settled.error().text());
      return;
    }
    if (!options.delete_log.is_on()) {
      return;
    }
    for (const placement::ServerOptions& server : options.servers) {
      const auto checked = backend::DeleteLog::check(backend::delete_log_path(options, server));
      if (!checked) {
        predict_failure(place, checked.error().text());
        return;  // The other servers most likely have the same problem.
      }
    }
  }

  void check_durable(const config::PoolConfig& pool) {
    const KeyPlace place{"durable", pool.where, pool.name};
    const std::filesystem::path path(pool.durable.path);
    check_directory_of((path.has_filename() ? path : path.parent_path()).string(), place);
    claim_path(pool.durable.path, place);
    expect_here(durable::Tables::load_library(), place);
    if (const base::Result<void> checked = durable::Directory::check(path); !checked) {
      predict_failure(place, pool.durable.path + ": " + checked.error().text());
    }
  }

  /// `address` is a config::Endpoint or a ring::NodeAddress.
  template <typename Address>
  void check_address(const Address& address, const KeyPlace& place) {
    if (address.path.empty()) {
      expect_here(net::resolve_listen_address(address.host, address.port), place);
    } else {
      check_file(address.path, place);
    }
  }

  /// This is only a warning, because a service manager may create the directory at the start.
  void check_directory_of(const std::string& path, const KeyPlace& place) {
    const std::filesystem::path directory = std::filesystem::path(path).parent_path();
    std::error_code error;
    if (!directory.empty() && !std::filesystem::is_directory(directory, error)) {
      add(Severity::Warning, "W46", place,
          fmt::format("there is no directory '{}'; create it before the start",
                      directory.string()));
    }
  }

  void add(Severity severity, std::string_view code, const KeyPlace& place, std::string_view text) {
    config::Problem problem;
    problem.severity = severity;
    problem.code = code;
    problem.where = place.where.file.empty() ? config::Position{.file = file_} : place.where;
    problem.pool = place.pool;
    problem.key = place.key;
    problem.message = fmt::format("{}: {}", place.key, text);
    problems_.add(std::move(problem));
  }

  const config::Model& model_;
  std::string file_;
  Severity absence_;
  std::map<std::filesystem::path, std::string_view> owners_;  // The key that names each path.
  OpenedContexts contexts_;
  config::ProblemList problems_;
};

}  // namespace

std::vector<config::Problem> check_start(const config::Model& model,
                                         const std::optional<ring::NodeConfig>& node,
                                         const std::string& file, Severity absence) {
  StartCheck check(model, file, absence);
  check.check_secrets();
  check.check_memory_limit();
  check.check_settings();
  check.check_places();
  if (!node && !model.process.lua) {
    return check.take();
  }
  base::MemoryBudget budget(model.process.memory_limit_bytes);
  const auto loop = net::Loop::open(net::LoopOptions{.io = net::Io::Epoll}, budget);
  if (!check.require(loop, "E-file", {"io"})) {
    return check.take();
  }
  if (node) {
    check.check_node(*node, **loop);
  }
  if (model.process.lua) {
    check.check_scripts(*model.process.lua, **loop);
  }
  return check.take();
}

}  // namespace kvferry::cli
