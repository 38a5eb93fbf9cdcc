#include "ring/stores/strings/logged_scripts.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <vector>

#include "core/base/clock.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/strings/peer_limit.h"
#include "ring/stores/table/dialect.h"
#include "store/script/cpu_time.h"
#include "store/script/limits.h"
#include "store/script/ring_form.h"

namespace kvferry::convergence {
namespace {

/// The time limit for scripts on the engine's thread, which sends no heartbeats while it runs a
/// script. A script that outlasted the election timeout of 400 ms would depose the leader. The next
/// leader would run the same script, and be deposed in turn.
constexpr base::Millis kEngineScriptTimeMax{150};

/// A batch starts no further script once its scripts have exceeded both `cpu` and `elapsed`.
/// Elapsed time alone is not enough, so that a pause of the whole machine does not make the node
/// refuse ordinary scripts.
constexpr script::TimeLimit kEngineWorkLimit{.cpu = base::Millis(60), .elapsed = base::Millis(200)};
constexpr script::TimeLimit kDiskWorkLimit{.cpu = base::Millis(750), .elapsed = base::Millis(750)};

}  // namespace

bool is_script_command(std::string_view command) noexcept {
  constexpr std::array<std::string_view, 4> kNames = {"eval", "evalsha", "eval_ro", "evalsha_ro"};
  return std::ranges::any_of(
      kNames, [command](std::string_view name) { return has_command_name(command, name); });
}

std::string_view LoggedScripts::admit() {
  static const std::string kAfterStop = redis_error_line(script::kAfterStopError);
  if (is_transaction_stopped) {
    return kAfterStop;
  }
  const base::SteadyTime now = std::chrono::steady_clock::now();
  if (!start_ || !setting_.shares_time) {
    start_ = {.time = now, .cpu_time = script::thread_cpu_time()};
  }
  elapsed_ = std::chrono::floor<base::Millis>(now - start_->time);
  const script::TimeLimit limit =
      setting_.runs_on_engine_thread ? kEngineWorkLimit : kDiskWorkLimit;
  const bool is_over =
      elapsed_ > limit.elapsed && script::thread_cpu_time() - start_->cpu_time > limit.cpu;
  return is_over ? kAfterStop : std::string_view();
}

std::string LoggedScripts::script_options(const LogWork& work, bool is_read) const {
  const base::Millis time_left = std::max(kEngineScriptTimeMax - elapsed_, script::kCpuTimeMin);
  const std::uint64_t limit = work.peer_item_bytes_max;
  return script::options_word(
      {.is_logged = true,
       .is_read = is_read,
       .limits_keys = work.has_other_ranges,
       .hash_tag = setting_.hash_tag,
       .item_bytes_max = limit > kItemOverheadBytesMax ? limit - kItemOverheadBytesMax : limit,
       .time_max = setting_.runs_on_engine_thread ? time_left : base::Millis()});
}

void append_unlogged_script(std::string& out, std::string_view command) {
  std::vector<std::string_view> words;
  if (!resp::split_words(command, words)) {
    // Pass the malformed command on unchanged, and let the store report the error.
    out += command;
    return;
  }
  const std::string script_options = script::options_word({.time_max = kEngineScriptTimeMax});
  words.emplace_back(script_options);
  resp::append_request(words, out);
}

}  // namespace kvferry::convergence
