#include "server/runtime/scripts/script_control.h"

#include <algorithm>
#include <condition_variable>
#include <fmt/format.h>

#include "lua/log_line.h"
#include "server/runtime/fleet/public_text.h"
#include "server/runtime/scripts/named_pool_kind.h"
#include "server/runtime/worker/worker.h"

namespace kvferry::runtime {

using watch::Stream;

namespace {

constexpr base::Seconds kCronTick{1};

/// With test hooks, slots are created and freed as in memcached's debug build, so tests see both.
constexpr lua::SlotShrink kTestShrink{
    .pressure_max = 100, .pressure_drop = 10, .wait = base::Seconds(0), .delays_reuse = true};

/// Returns one worker's share of a process-wide limit. A very small limit is not divided.
std::uint32_t share_of(std::uint32_t limit, std::size_t workers) {
  const auto count = static_cast<std::uint32_t>(workers);
  return limit > 2 * count ? limit / count : limit;
}

lua::StartArgument start_argument_of(const config::LuaOptions& options) {
  return lua::StartArgument::parse(options.argument ? &*options.argument : nullptr);
}

}  // namespace

/// The state of one load while the workers run it.
struct ScriptControl::Load {
  lua::LoadedScripts scripts;
  lua::ScriptLoad for_workers;
  std::string public_text;
  PlacedPools pools;
  std::mutex mutex;
  std::condition_variable is_done;
  std::size_t left = 0;
  std::string error;  // The first one.
  std::vector<std::shared_ptr<const lua::UserCounters>> counters;
};

ScriptControl::ScriptControl(Setup setup)
    : setup_(std::move(setup)),
      addresses_(setup_.loop, setup_.resolver, setup_.log),
      config_(
          lua::ConfigState::Setup{.files = setup_.options.files,
                                  .start_argument = start_argument_of(setup_.options),
                                  .host = this,
                                  .limits = {},
                                  .profile_name = setup_.options.profiles_memory ? "config" : "",
                                  .tls_monitor = setup_.tls_monitor}) {
  shared_.profiles_memory = setup_.options.profiles_memory;
  shared_.diagnostics = setup_.diagnostics;
  shared_.failing_allocation = setup_.failing_allocation;
  shared_.start_argument = start_argument_of(setup_.options);
  if (setup_.has_test_hooks) {
    shared_.shrink = kTestShrink;
  }
  for (std::size_t i = 0; i < setup_.workers; ++i) {
    shared_.figures.push_back(std::make_shared<WorkerScriptStats>());
  }
  shared_.resolve = [this](const std::string& host, std::uint16_t port,
                           const net::TlsContextPtr& tls,
                           const ScriptAddresses::Listener& on_resolved) {
    setup_.loop.post(
        [this, host, port, tls, on_resolved] { addresses_.find(host, port, tls, on_resolved); });
  };
}

base::Result<std::shared_ptr<ScriptControl::Load>> ScriptControl::begin(std::size_t workers) {
  {
    const std::lock_guard<std::mutex> guard(stats_mutex_);
    ++counts_.reloads;
  }
  // The files are read first, so that the digest never claims newer scripts than those that run.
  const std::string public_sources = read_public_scripts(setup_.options);
  base::Result<lua::LoadedScripts> loaded = config_.load(setup_.loop.now());
  if (!loaded) {
    return base::Error(loaded.error().code(), "ERROR: " + loaded.error().text());
  }
  auto load = std::make_shared<Load>();
  load->pools = placed_pools_of(loaded->value);
  if (const auto pools = lua::redis_pools_in(loaded->value); !pools.empty()) {
    base::Result<void> opened = setup_.check_pools(load->pools);
    if (opened) {
      opened = setup_.open_pools(pools);
    }
    if (!opened) {
      config_.revert();
      return base::Error(opened.error().code(), "ERROR: " + opened.error().text());
    }
  }
  load->scripts = std::move(loaded).value();
  load->public_text = public_sources + public_text_of(load->scripts.value);
  load->for_workers.files = std::move(load->scripts.files);
  load->for_workers.value = std::move(load->scripts.value);
  load->for_workers.limits.active_max = share_of(load->scripts.active_request_limit, workers);
  load->for_workers.limits.buffer_bytes_max =
      load->scripts.buffer_memory_limit_bytes / std::max<std::size_t>(workers, 1);
  load->for_workers.vm_limits = load->scripts.vm_limits;
  load->for_workers.gc_ratio = load->scripts.gc_ratio;
  load->for_workers.shrink = shared_.shrink;
  load->for_workers.user_counters = load->scripts.user_counters;
  for (const auto& [index, name] : load->scripts.user_counter_names) {
    const auto before = in_force_.user_counter_names.find(index);
    if (before != in_force_.user_counter_names.end() && before->second != name) {
      load->for_workers.renamed_counters.push_back(index);
    }
  }
  load->left = workers;
  load->counters.resize(workers);
  write_event("type=proxy_conf status=start");
  return load;
}

namespace {

/// Runs the files on one worker, on its thread.
template <typename LoadPointer>
bool prepare_on(ScriptWorker& worker, const LoadPointer& load, std::size_t index) {
  const base::Result<void> done = worker.state().prepare(load->for_workers);
  const std::lock_guard<std::mutex> guard(load->mutex);
  if (!done && load->error.empty()) {
    load->error = done.error().text();
  }
  load->counters[index] = worker.state().next_user_counters();
  const bool is_last = --load->left == 0;
  load->is_done.notify_all();
  return is_last;
}

}  // namespace

base::Result<void> ScriptControl::load_first(const std::vector<std::unique_ptr<Worker>>& workers) {
  auto begun = begin(workers.size());
  if (!begun) {
    return std::move(begun).error();
  }
  const std::shared_ptr<Load> load = std::move(begun).value();
  for (std::size_t i = 0; i < workers.size(); ++i) {
    workers[i]->run_with_scripts([load, i](ScriptWorker& worker) { prepare_on(worker, load, i); });
  }
  {
    std::unique_lock<std::mutex> lock(load->mutex);
    load->is_done.wait(lock, [&load] { return load->left == 0; });
  }
  if (!load->error.empty()) {
    return base::Error(base::ErrorCode::InvalidInput, load->error);
  }
  finish(load, workers);
  return {};
}

void ScriptControl::reload(const std::vector<std::unique_ptr<Worker>>& workers) {
  if (is_loading_) {
    is_reload_wanted_ = true;
    return;
  }
  auto begun = begin(workers.size());
  if (!begun) {
    report_failure(begun.error().text());
    return;
  }
  is_loading_ = true;
  const std::shared_ptr<Load> load = std::move(begun).value();
  const std::function<void()> on_prepared = [this, load, &workers] { finish(load, workers); };
  for (std::size_t i = 0; i < workers.size(); ++i) {
    workers[i]->run_with_scripts([this, load, i, on_prepared](ScriptWorker& worker) {
      if (prepare_on(worker, load, i)) {
        setup_.loop.post(on_prepared);
      }
    });
  }
}

void ScriptControl::finish(const std::shared_ptr<Load>& load,
                           const std::vector<std::unique_ptr<Worker>>& workers) {
  const bool is_good = load->error.empty();
  for (const auto& worker : workers) {
    worker->run_with_scripts([is_good](ScriptWorker& scripts) {
      if (is_good) {
        scripts.state().commit();
      } else {
        scripts.state().abort();
      }
    });
  }
  if (is_good) {
    setup_.on_loaded(load->public_text, std::move(load->pools));
    config_.settle();
    {
      const std::lock_guard<std::mutex> guard(stats_mutex_);
      in_force_ = std::move(load->scripts);
      user_counters_ = std::move(load->counters);
    }
    write_event("type=proxy_conf status=done");
    reload_outcome_ = {};
  } else {
    config_.revert();
    report_failure(load->error);
  }
  is_loading_ = false;
  if (std::exchange(is_reload_wanted_, false)) {
    reload(workers);
  }
  for (auto& waiter : std::exchange(reload_waiters_, {})) {
    await_reload(std::move(waiter));
  }
}

void ScriptControl::await_reload(std::function<void(const base::Result<void>&)> done) {
  if (is_loading_) {
    reload_waiters_.push_back(std::move(done));
  } else {
    done(reload_outcome_);
  }
}

void ScriptControl::report_failure(const std::string& text) {
  reload_outcome_ =
      base::Error(base::ErrorCode::InvalidInput, "the previous scripts keep running: " + text);
  {
    const std::lock_guard<std::mutex> guard(stats_mutex_);
    ++counts_.reload_fails;
  }
  setup_.diagnostics(text + "\n");
  write_event("type=proxy_error msg=" + lua::one_line(text));
  write_event("type=proxy_conf status=failed");
  setup_.log.write(base::LogLevel::Error, "lua",
                   "reload of the scripts failed; the previous scripts keep running",
                   {{"error", text}});
}

void ScriptControl::tick(const std::vector<std::unique_ptr<Worker>>& workers) {
  const base::SteadyTime now = setup_.loop.now();
  if (now < next_cron_ || is_loading_) {
    return;
  }
  next_cron_ = now + kCronTick;
  shared_.report_profile(config_.take_profile_line());
  const lua::ConfigState::CronRuns runs = config_.run_cron(now);
  {
    const std::lock_guard<std::mutex> guard(stats_mutex_);
    counts_.cron_runs += runs.runs;
    counts_.cron_fails += runs.fails;
  }
  if (config_.take_reload_wish()) {
    reload(workers);
  }
}

ScriptControl::Counts ScriptControl::counts() const {
  const std::lock_guard<std::mutex> guard(stats_mutex_);
  return counts_;
}

std::vector<std::pair<std::string, std::uint64_t>> ScriptControl::user_counters() const {
  const std::lock_guard<std::mutex> guard(stats_mutex_);
  std::vector<std::pair<std::string, std::uint64_t>> rows;
  for (const auto& [index, name] : in_force_.user_counter_names) {
    if (name.empty()) {
      continue;  // The counter is hidden.
    }
    std::uint64_t sum = 0;
    for (const auto& counters : user_counters_) {
      sum += counters != nullptr && index < counters->size() ? counters->get(index) : 0;
    }
    rows.emplace_back(name, sum);
  }
  return rows;
}

std::uint64_t ScriptControl::active_request_limit() const {
  const std::lock_guard<std::mutex> guard(stats_mutex_);
  return std::uint64_t{share_of(in_force_.active_request_limit, setup_.workers)} * setup_.workers;
}

std::uint64_t ScriptControl::buffer_memory_limit() const {
  const std::lock_guard<std::mutex> guard(stats_mutex_);
  return in_force_.buffer_memory_limit_bytes;
}

bool ScriptControl::wants_messages() const {
  return setup_.watch.wants(Stream::ProxyUser);
}

void ScriptControl::on_message(std::string_view text) {
  setup_.watch.write(Stream::ProxyUser, fmt::format("type=proxy_user msg={}",
                                                    text.substr(0, lua::kLogMessageBytesMax)));
}

void ScriptControl::on_cron_error(std::string_view text) {
  write_event(fmt::format("type=proxy_error msg={}", text));
  setup_.log.write(base::LogLevel::Error, "lua", "a cron function raised an error",
                   {{"error", text}});
}

bool ScriptControl::compose_stats(std::string_view words, std::string& out) {
  return setup_.compose_stats(words, out);
}

lua::NamedPool::Kind ScriptControl::find_pool(const std::string& name) const {
  return named_pool_kind(setup_.model, name);
}

void ScriptControl::write_event(std::string_view fields) {
  if (setup_.watch.wants(Stream::ProxyEvents)) {
    setup_.watch.write(Stream::ProxyEvents, fields);
  }
}

}  // namespace kvferry::runtime
