#include "server/runtime/stores/server_stats.h"

#include <algorithm>
#include <cstdint>
#include <fmt/format.h>
#include <memory>
#include <utility>
#include <vector>

#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/call/reply_callbacks.h"
#include "core/protocol/resp/reply_cursor.h"
#include "store/local/store_command_stats.h"

namespace kvferry::runtime {
namespace {

constexpr std::string_view kStatWord = "STAT ";
constexpr std::string_view kListEnd = "END\r\n";

/// The replies that one client's request waits for.
struct PendingStats {
  std::string words;
  std::string own;
  front::LocalCommands::OnStats done;
  std::size_t server_count = 0;
  std::vector<std::string> replies{};
};

std::string_view stat_name(std::string_view line) {
  line.remove_prefix(kStatWord.size());
  return line.substr(0, line.find(' '));
}

std::string_view stat_value(std::string_view list, std::string_view name) {
  return resp::info_field(list, fmt::format("STAT {}", name), ' ');
}

/// Returns the sum of a figure that is a whole number, and otherwise the first server's value.
std::string sum_of_stat(std::span<const std::string> replies, std::string_view name) {
  const std::string_view first = stat_value(replies.front(), name);
  if (first.find_first_not_of("0123456789") != std::string_view::npos) {
    return std::string(first);
  }
  std::uint64_t sum = 0;
  for (const std::string& reply : replies) {
    sum += base::leading_number(stat_value(reply, name));
  }
  return std::to_string(sum);
}

}  // namespace

bool has_server_stats(const pool::Pool& store, std::string_view words) {
  if (words.empty()) {
    return !store.backends().empty();
  }
  return store.backends().size() == 1 &&
         (words == "items" || words == "slabs" || words == "settings");
}

void ask_for_server_stats(const pool::Pool& store, call::CallPool& calls,
                          const call::Origin& origin, std::string_view words, std::string own,
                          front::LocalCommands::OnStats done) {
  const auto pending =
      std::make_shared<PendingStats>(PendingStats{.words = std::string(words),
                                                  .own = std::move(own),
                                                  .done = std::move(done),
                                                  .server_count = store.backends().size()});
  const std::string request = words.empty() ? "stats\r\n" : fmt::format("stats {}\r\n", words);
  for (const auto& server : store.backends()) {
    call::Call& call = call::collect_reply(calls, origin, [pending](call::WholeReply&& reply) {
      pending->replies.push_back(std::move(reply).bytes);
      if (pending->replies.size() == pending->server_count) {
        pending->done(merge_server_stats(pending->words, pending->own, pending->replies));
      }
    });
    call.command = memcache::Command::Stats;
    call.reply_kind = memcache::ReplyKind::Stats;
    server->forward(call, request);
  }
}

std::string merge_server_stats(std::string_view words, std::string_view own,
                               std::span<const std::string> replies) {
  const auto missing = std::ranges::count_if(
      replies, [](const std::string& reply) { return !reply.ends_with(kListEnd); });
  if (!words.empty()) {
    return std::string(missing == 0 ? replies.front() : own);
  }
  // The servers' counts replace the node's, because the node cannot count what its engine sends.
  const std::vector<local::StatLine> of_servers = local::store_stat_lines({}, {});
  std::string merged;
  for (std::string_view rest = own; rest.starts_with(kStatWord);) {
    const std::string_view line = base::take_until(rest, "\n");
    if (std::ranges::count(of_servers, stat_name(line), &local::StatLine::name) == 0) {
      merged.append(line).append("\n");
    }
  }
  if (missing != 0) {
    return merged.append(fmt::format("STAT servers_missing {}\r\n{}", missing, kListEnd));
  }
  for (std::string_view rest = replies.front(); rest.starts_with(kStatWord);) {
    const std::string_view name = stat_name(base::take_until(rest, "\n"));
    if (stat_value(merged, name).empty()) {
      merged.append(fmt::format("STAT {} {}\r\n", name, sum_of_stat(replies, name)));
    }
  }
  return merged.append(kListEnd);
}

}  // namespace kvferry::runtime
