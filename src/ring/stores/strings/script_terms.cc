#include "ring/stores/strings/script_terms.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <vector>

#include "core/base/clock.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "ring/model/key_name.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/scripts/script_catalog.h"
#include "ring/stores/strings/peer_limit.h"
#include "store/script/limits.h"
#include "store/script/ring_form.h"

namespace kvferry::convergence {
namespace {

/// The engine sends no heartbeats while its thread runs a script. After the election timeout of
/// 400 ms, the next leader would run the same script, and be replaced in turn.
constexpr base::Millis kEngineScriptTimeMax{150};

base::Millis time_max_for(const ScriptSetting& setting) {
  if (!setting.runs_on_engine_thread) {
    return {};
  }
  // The time of all scripts in one work adds up.
  return setting.has_stopped_one ? script::kCpuTimeMin : kEngineScriptTimeMax;
}

}  // namespace

ScriptSetting ScriptSetting::of(const NodeStoreOptions& options) {
  return {.hash_tag = options.hash_tag,
          .has_earlier_member = options.scripts != nullptr && options.scripts->has_earlier_member};
}

bool is_script_command(std::string_view command) noexcept {
  constexpr std::array<std::string_view, 4> kNames = {"eval", "evalsha", "eval_ro", "evalsha_ro"};
  return std::ranges::any_of(
      kNames, [command](std::string_view name) { return has_command_name(command, name); });
}

std::string logged_script_terms(const LogWork& work, const ScriptSetting& setting, bool is_read) {
  const std::uint64_t limit = work.peer_item_bytes_max;
  return script::terms_word(
      {.is_logged = true,
       .is_read = is_read,
       .limits_keys = work.has_other_ranges,
       .hash_tag = setting.hash_tag,
       .reserved_prefix = kDatabaseMark,
       .item_bytes_max = limit > kItemOverheadBytesMax ? limit - kItemOverheadBytesMax : limit,
       .time_max = time_max_for(setting)});
}

void append_unlogged_script(std::string& out, std::string_view command) {
  std::vector<std::string_view> words;
  if (!resp::split_words(command, words)) {
    out += command;  // The store reports that it is malformed.
    return;
  }
  const std::string terms =
      script::terms_word({.reserved_prefix = kDatabaseMark, .time_max = kEngineScriptTimeMax});
  words.emplace_back(terms);
  resp::append_request(words, out);
}

}  // namespace kvferry::convergence
