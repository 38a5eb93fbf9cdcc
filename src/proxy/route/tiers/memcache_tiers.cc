// The steps of a TierRun in memcached's text and meta protocols.
#include <algorithm>
#include <ctime>
#include <fmt/format.h>
#include <iterator>
#include <string>

#include "core/base/instant.h"
#include "core/base/number_text.h"
#include "core/protocol/memcache/meta_flags.h"
#include "core/protocol/memcache/token_walker.h"
#include "proxy/route/tiers/tier_run.h"

namespace kvferry::route {

namespace {

// A cached miss is the same item as mcrouter's.
constexpr std::string_view kCachedMissFlags = "2048";
static_assert(kCachedMissFlag == 2048);
constexpr std::string_view kCachedMissValue = "ncache\r\n";

/// The flags of mg that a fetched item can answer.
constexpr std::string_view kPlainGetFlags = "vfstkOqb";
/// The flags of a reply that mark a stale item, or a lease to replace it.
constexpr std::string_view kLeaseFlags = "WXZ";

/// The opaque value of a fetch that accepts the TTL of a copy in a `levels` route below.
constexpr std::string_view kCopyOpaque = "kvferry:copy";

std::string_view client_flags_in(const request::RouteReply& item) {
  return item.is_meta() ? item.find_flag('f').text : memcache::token_at(item.bytes(), 2);
}

class MemcacheTierRun final : public TierRun {
 public:
  explicit MemcacheTierRun(TierRoute& route) : TierRun(route), has_tier_below_(route.tier() != 0) {}

 private:
  using Command = memcache::Command;

  Plan make_plan() override {
    const Command command = asked().command();
    if (command == Command::Get || (is_plain_meta_get() && !needs_ttl_of_back())) {
      return {.reads_front = true, .is_plain = true, .falls_back = true, .copying = Copying::Tried};
    }
    if (!is_front_owner()) {
      return {};  // CAS values, leases and TTLs must be those of the child that gets the writes.
    }
    if (!options().invalidates && memcache::is_retrieval(command)) {
      // As in mcrouter, the cold cache has the last word in a warm-up, and the second level
      // otherwise.
      return {.reads_front = true,
              .falls_back = !is_warm_up(),
              .copying = is_warm_up() ? Copying::Tried : Copying::Required};
    }
    if (!keys().has_written()) {
      return {.reads_front = true, .copying = Copying::Required};
    }
    if (!options().invalidates) {
      const bool is_get = command == Command::Mg;
      return {.reads_front = is_get && !has_flag('N'),
              .copying = is_get ? Copying::Tried : Copying::None};
    }
    if (command == Command::Set || (command == Command::Ms && !has_flag('M') && !has_flag('C'))) {
      return {};
    }
    // The copy only serves to give a delete the correct reply, so its failure must not stop the
    // delete.
    return {.copying = command == Command::Delete || command == Command::Md ? Copying::Tried
                                                                            : Copying::Required};
  }

  void ask_front() override {
    if (fetches_front()) {
      send_fetch(kFront, kMainSlot);
    } else {
      forward(kFront, kMainSlot);
    }
  }

  Found found_in_front() override {
    const request::RouteReply& item = reply(kMainSlot);
    if (!item.is_hit()) {
      return item.is_ok() ? Found::Nothing : Found::Error;
    }
    return is_cached_miss(item) ? Found::CachedMiss : Found::Item;
  }

  void fetch(std::size_t key) override { send_fetch(kBack, value_slot(key)); }

  void fetch_more(std::size_t key) override {
    const request::RouteReply& item = reply(value_slot(key));
    if (item.code() == request::AnswerCode::Error && !asked().is_meta()) {
      // The server has no meta commands.
      send_line(kBack, value_slot(key), line("get {}\r\n", asked().key()));
    } else if (item.find_flag('W').is_found && asked().command() == Command::Get) {
      // The fetch has won a lease that this client cannot use. Marking the item offers it again.
      send_line(kBack, status_slot(key), line("md {} I\r\n", asked().key()));
    }
  }

  Found found_in_back(std::size_t key) override {
    const request::RouteReply& item = reply(value_slot(key));
    if (!item.is_ok()) {
      reply(status_slot(key)).copy_from(item);
      return Found::Error;
    }
    if (!item.has_value()) {
      return Found::Nothing;
    }
    const bool is_leased = std::ranges::any_of(
        kLeaseFlags, [&item](char letter) { return item.find_flag(letter).is_found; });
    return is_leased || !exptime_of_copy(item) ? Found::Uncopyable : Found::Item;
  }

  void fill(std::size_t key, bool replaces) override {
    const request::RouteReply& item = reply(value_slot(key));
    const bool is_miss = !item.has_value();
    const std::string_view value = is_miss ? kCachedMissValue : item.value_with_end();
    const std::string_view flags = is_miss ? kCachedMissFlags : client_flags_in(item);
    const std::int64_t exptime =
        is_miss ? options().miss_ttl.value_or(0) : exptime_of_copy(item).value_or(-1);
    const std::size_t bytes = value.size() - memcache::kValueEndBytes;
    send_line(kFront, status_slot(key),
              is_base64() ? line("ms {} {} b F{} T{} M{}\r\n", asked().key(), bytes, flags, exptime,
                                 replaces ? 'S' : 'E')
                          : line("{} {} {} {} {}\r\n", replaces ? "set" : "add", asked().key(),
                                 flags, exptime, bytes),
              value);
  }

  void erase(std::size_t child, std::size_t key) override {
    send_line(
        child, status_slot(key),
        is_base64() ? line("md {} b\r\n", asked().key()) : line("delete {}\r\n", asked().key()));
  }

  void read_value(std::size_t child, std::size_t slot) override { send_fetch(child, slot); }

  bool has_same_value(const request::RouteReply& front, const request::RouteReply& back) override {
    return !back.has_value() || (front.has_value() && front.value() == back.value() &&
                                 client_flags_in(front) == client_flags_in(back));
  }

  void answer_from(std::size_t slot) override {
    const request::RouteReply& item = reply(slot);
    const bool is_fetched = slot != kMainSlot || fetches_front();
    if (is_cached_miss(item) || (is_fetched && item.is_ok() && !item.is_hit())) {
      answer_miss();
    } else if (is_fetched && item.is_meta()) {
      answer_item(item);
    } else {
      answer_like(item);
    }
  }

  bool has_flag(char letter) const { return asked().find_flag(letter).is_found; }
  bool is_base64() const { return asked().shown().base64_key; }

  bool is_plain_meta_get() const {
    if (asked().command() != Command::Mg) {
      return false;
    }
    const memcache::MetaFlags flags = memcache::parse_meta_flags(asked().shown());
    return flags.error == memcache::MetaError::None &&
           std::ranges::all_of(flags.letters(), [](char letter) {
             return kPlainGetFlags.find(letter) != std::string_view::npos;
           });
  }

  /// A copy in the first level may expire long before its item.
  bool needs_ttl_of_back() const {
    return !is_front_owner() && has_flag('t') && asked().find_flag('O').text != kCopyOpaque;
  }

  /// The client's own mg may not return enough of an item to recognize a cached miss.
  bool fetches_front() const { return options().miss_ttl && plan().is_plain && asked().is_meta(); }

  bool is_cached_miss(const request::RouteReply& item) const {
    return options().miss_ttl && plan().reads_front && item.value_with_end() == kCachedMissValue &&
           (client_flags_in(item) == kCachedMissFlags || client_flags_in(item).empty());
  }

  std::optional<std::int64_t> exptime_of_copy(const request::RouteReply& item) const {
    const std::int64_t limit = options().ttl_max;
    std::int64_t left = 0;
    if (!base::read_number(item.find_flag('t').text, left)) {
      return limit == 0 ? std::nullopt : std::optional(limit);
    }
    if (left == -1 || (limit != 0 && left > limit)) {
      return limit;
    }
    if (left <= 0) {
      return std::nullopt;
    }
    return left > base::kRelativeSecondsMax
               ? std::min<std::int64_t>(left, INT32_MAX) + std::time(nullptr)
               : left;
  }

  void send_fetch(std::size_t child, std::size_t slot) {
    // A short TTL does no harm to a first level, so the levels below it may answer from their own.
    const bool accepts_copy = has_tier_below_ && !is_front_owner();
    send_line(child, slot,
              line("mg {} v f t{}{}{}\r\n", asked().key(), is_base64() ? " b" : "",
                   accepts_copy ? " O" : "", accepts_copy ? kCopyOpaque : ""));
  }

  void answer_miss() {
    if (!asked().is_meta()) {
      answer(memcache::kEndLine, memcache::ReplyCode::End);
      return;
    }
    line("EN");
    append_flags(nullptr);
    answer(text_, memcache::ReplyCode::MetaEn);
  }

  void answer_item(const request::RouteReply& item) {
    if (!asked().is_meta()) {
      line("VALUE {} {} {}\r\n", asked().key(), client_flags_in(item), item.value_bytes());
      answer(text_.append(item.value_with_end()).append(memcache::kEndLine),
             memcache::ReplyCode::Value);
    } else if (has_flag('v')) {
      line("VA {}", item.value_bytes());
      append_flags(&item);
      answer(text_.append(item.value_with_end()), memcache::ReplyCode::MetaVa);
    } else {
      line("HD");
      append_flags(&item);
      answer(text_, memcache::ReplyCode::MetaHd);
    }
    if (text_.capacity() > request::kReplyBytesKept) {
      std::string().swap(text_);
    }
  }

  /// Ends the reply line of an mg. `item` is null for a miss.
  void append_flags(const request::RouteReply* item) {
    const auto out = std::back_inserter(text_);
    memcache::TokenWalker flags(asked().flags_text());
    for (std::string_view flag = flags.next(); !flag.empty(); flag = flags.next()) {
      const char letter = flag.front();
      if (letter == 'O') {
        fmt::format_to(out, " {}", flag);
      } else if (letter == 'k') {
        fmt::format_to(out, " k{}{}", asked().key(), is_base64() ? " b" : "");
      } else if (item != nullptr && letter == 's' && item->has_value()) {
        fmt::format_to(out, " s{}", item->value_bytes());
      } else if (item != nullptr && (letter == 'f' || letter == 't' || letter == 's')) {
        fmt::format_to(out, " {}{}", letter, item->find_flag(letter).text);
      }
    }
    for (const char letter : kLeaseFlags) {
      if (item != nullptr && item->find_flag(letter).is_found) {
        fmt::format_to(out, " {}", letter);
      }
    }
    text_.append("\r\n");
  }

  /// Replaces `text_`, and returns it.
  template <typename... Args>
  std::string_view line(fmt::format_string<Args...> format, Args&&... args) {
    text_.clear();
    fmt::format_to(std::back_inserter(text_), format, std::forward<Args>(args)...);
    return text_;
  }

  bool has_tier_below_;
  std::string text_;
};

}  // namespace

std::unique_ptr<StepRun> make_memcache_tier_run(TierRoute& route) {
  return std::make_unique<MemcacheTierRun>(route);
}

}  // namespace kvferry::route
