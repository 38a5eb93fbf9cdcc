// Replies of several Redis servers to one command, merged to one; and cursors of SCAN.
//
// Byte 0 names the rule, the rest is replies with a byte 0x1e between them. What is no reply, or an
// error, is left out: links and RedisBroadcast see to that.
#include "proxy/fanout/redis_merge.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/command_names.h"
#include "core/protocol/resp/array_walker.h"
#include "core/protocol/resp/reply_scanner.h"
#include "fuzz/fuzz_support.h"
#include "proxy/pool/redis/scan_cursor.h"

namespace kvferry::pool {
namespace {

using fuzz::require;
using redis::Merge;

bool is_reply(std::string_view bytes) {
  resp::ReplyScanner scanner;
  const resp::ReplyScanner::Scan scan = scanner.scan(bytes);
  return scan.state == resp::ReplyScanner::State::End && scan.taken_bytes == bytes.size();
}

std::vector<std::string> read_replies(std::string_view bytes) {
  constexpr char kBetween = 0x1e;
  std::vector<std::string> replies;
  while (!bytes.empty()) {
    const std::size_t end = std::min(bytes.find(kBetween), bytes.size());
    const std::string_view reply = bytes.substr(0, end);
    if (is_reply(reply) && !fanout::is_error_reply(reply)) {
      replies.emplace_back(reply);
    }
    bytes.remove_prefix(std::min(end + 1, bytes.size()));
  }
  return replies;
}

/// Elements of an array; 0 for other replies.
std::int64_t count_of(std::string_view reply) {
  resp::ArrayWalker walker;
  return walker.next(reply).found == resp::ArrayWalker::Found::Head
             ? std::max<std::int64_t>(walker.count(), 0)
             : 0;
}

void check_merge(Merge merge, std::vector<std::string> replies) {
  std::string merged;
  if (!fanout::merge_replies(merge, replies, merged)) {
    return;
  }
  require(is_reply(merged));
  if (merge == Merge::Concatenated) {
    std::int64_t count = 0;
    for (const std::string& reply : replies) {
      count += count_of(reply);
    }
    require(count_of(merged) == count);
  }
  if (merge == Merge::Union) {
    std::string again;
    require(fanout::merge_replies(merge, std::vector<std::string>{merged, merged}, again));
    require(again == merged);
  }
  if (merge == Merge::Sum || merge == Merge::Minimum || merge == Merge::LogicalAnd) {
    std::ranges::reverse(replies);
    std::string turned;
    // A sum may overflow in one order and not in another.
    require(!fanout::merge_replies(merge, replies, turned) ? merge == Merge::Sum
                                                           : turned == merged);
  }
}

void check_cursor(std::string_view text) {
  const auto number = ScanCursor::read(text);
  if (!number || *number > ScanCursor::kNumberMax) {
    return;
  }
  const ScanCursor cursor = ScanCursor::of(*number);
  require(cursor.number() == *number);
  require(cursor.is_kept() == (ScanCursor::of_kept(cursor.position()) == cursor.number()));
  require(cursor.is_kept() || cursor.fingerprint < ScanCursor::kFingerprints);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) {
    return 0;
  }
  const std::string_view text(reinterpret_cast<const char*>(data) + 1, size - 1);
  check_cursor(text);
  std::vector<std::string> replies = read_replies(text);
  if (!replies.empty()) {
    const auto merge = static_cast<Merge>(data[0] % redis::kMergeNames.size());
    check_merge(merge, std::move(replies));
  }
  return 0;
}

}  // namespace kvferry::pool
