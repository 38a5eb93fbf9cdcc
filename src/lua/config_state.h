// ConfigState is the Lua state of the control thread. It runs the script files, creates backends
// and pools, and runs the cron functions.
//
// A load returns immutable values (LoadedScripts), and a failed load changes nothing.
//
// Lifetime: it lives as long as the process, and its globals survive reloads.
//
// Threads: control.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/clock.h"
#include "core/base/result.h"
#include "core/net/tls_context.h"
#include "lua/config_value.h"
#include "lua/globals.h"
#include "lua/vm.h"
#include "lua/worker_state.h"
#include "proxy/pool/mcp/mcp_options.h"

namespace kvferry::lua {

inline constexpr std::size_t kUserCountersDefault = 1024;
inline constexpr std::size_t kUserCounterNameBytesMax = 122;
inline constexpr const char* kConfigBackendType = "mcp.backend";

/// The process implements this to answer a script's queries and to receive its messages.
class ConfigHost {
 public:
  virtual bool wants_messages() const = 0;
  virtual void on_message(std::string_view text) = 0;
  virtual void on_cron_error(std::string_view text) = 0;
  /// Receives a warning about a script's settings, as a whole line with its line end.
  virtual void on_warning(std::string_view /*line*/) {}
  /// Appends the reply to `stats <words>`. Returns false if the subcommand is unknown.
  virtual bool compose_stats(std::string_view words, std::string& out) = 0;
  /// Returns the kind of the pool that the YAML file defines under `name`.
  virtual NamedPool::Kind find_pool(const std::string& /*name*/) const {
    return NamedPool::Kind::None;
  }

 protected:
  ~ConfigHost() = default;
};

/// The result of a successful load.
struct LoadedScripts {
  std::vector<CompiledFile> files;
  ConfigValue value;
  std::uint32_t active_request_limit = 0;  // For the whole process; 0: none.
  std::uint64_t buffer_memory_limit_bytes = 0;
  double gc_ratio = kGcRatio;
  VmLimits vm_limits;             // For the workers' states.
  std::size_t user_counters = 0;  // Highest index plus one; 0: none.
  std::map<std::size_t, std::string> user_counter_names;
};

class ConfigState {
 public:
  struct Setup {
    std::vector<std::string> files;
    StartArgument start_argument;
    ConfigHost* host = nullptr;
    VmLimits limits;
    std::string profile_name{};              // If set, allocations are profiled under this name.
    net::TlsMonitor* tls_monitor = nullptr;  // Outlives the backends.
  };
  /// `setup.host` must not be null, and must outlive the state.
  explicit ConfigState(Setup setup);
  ConfigState(const ConfigState&) = delete;
  ConfigState& operator=(const ConfigState&) = delete;

  /// Reads and runs the files. On failure it returns a printable error, and restores the old state.
  /// After a success, call exactly one of revert() and settle() before the next load.
  base::Result<LoadedScripts> load(base::SteadyTime now);
  /// Undoes the last load, for example because a worker rejected it.
  void revert();
  /// Makes the last load final.
  void settle();

  /// Returns the allocation counts since the last call as a line, or an empty text if there are
  /// none.
  std::string take_profile_line() { return vm_.heap().take_profile_line(); }

  struct CronRuns {
    std::uint64_t runs = 0;
    std::uint64_t fails = 0;
  };
  /// Runs the cron functions that are due.
  CronRuns run_cron(base::SteadyTime now);
  Vm& vm() { return vm_; }
  /// Returns true if mcp.schedule_config_reload() was called since the last call.
  bool take_reload_wish() { return std::exchange(wants_reload_, false); }

  // For bindings.

  /// The values that scripts set. They persist across loads, and a failed load restores them.
  struct Settings {
    pool::McpBackendOptions backend;
    bool uses_iothread = false;
    bool uses_tls = false;
    net::TlsContextPtr tls;  // Null: mcp.init_tls() was not called.
    double gc_ratio = kGcRatio;
    VmLimits vm_limits;
    std::uint32_t active_request_limit = 0;
    std::uint64_t buffer_memory_limit_bytes = 0;
    std::size_t user_counter_limit = kUserCountersDefault;
    std::map<std::size_t, std::string> user_counter_names;
  };
  Settings& settings() { return settings_; }
  /// Applies a change of Settings::vm_limits to this state, even to the code that is running.
  void apply_memory_limit();
  ConfigHost& host() const { return *setup_.host; }
  net::TlsMonitor* tls_monitor() const { return setup_.tls_monitor; }
  struct CronEntry {
    base::Seconds every{0};
    base::SteadyTime next{};
    bool reruns = true;
    int function_ref = LUA_NOREF;
    bool is_registered = false;  // The current load has registered it.
  };
  /// Registers the function at the top of the stack, and pops it.
  void add_cron(lua_State* lua, std::string_view name, base::Seconds every, bool reruns);
  /// Keeps the registry's `ref` for as long as any thread holds `user`, and until the next load.
  void keep_while_used(int ref, std::weak_ptr<const void> user) {
    kept_.emplace_back(ref, std::move(user));
  }
  /// Requests a reload, which take_reload_wish() reports. During a load it requests none.
  void wish_reload() { wants_reload_ = !is_loading_; }

 private:
  base::Result<LoadedScripts> run(base::SteadyTime now);
  base::Result<CompiledFile> run_file(const std::string& name);
  base::Result<void> call_protected(int arguments, int results, std::string_view what);
  void collect();
  void drop_cron(std::map<std::string, CronEntry, std::less<>>& entries);

  Setup setup_;
  Vm vm_;
  SavedGlobals globals_;
  Settings settings_;
  Settings settings_before_;
  std::map<std::string, CronEntry, std::less<>> cron_;
  std::map<std::string, CronEntry, std::less<>> next_cron_;
  std::vector<std::pair<int, std::weak_ptr<const void>>> kept_;  // See keep_while_used().
  base::SteadyTime now_{};
  std::size_t bytes_before_load_ = 0;
  bool is_loading_ = false;
  bool wants_reload_ = false;
};

/// Adds hashes and distributions, which both kinds of states have, to the table at the top of the
/// stack.
void define_placement_objects(lua_State* lua);
/// Adds mcp.backend and mcp.pool, with their types.
void define_backends(lua_State* lua);
/// Adds mcp.init_tls.
void define_tls(lua_State* lua);
/// Adds the configuration state's functions to the `mcp` table at the top of the stack.
void define_config_functions(lua_State* lua);

/// Returns the state in which a configuration binding runs.
inline ConfigState& config_state_of(lua_State* lua) {
  return Vm::owner_of<ConfigState>(lua);
}

}  // namespace kvferry::lua
