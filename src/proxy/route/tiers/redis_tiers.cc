// The steps of a TierRun in Redis. Strings are copied with GET and SET, which work between all
// servers and with the embedded store. Other types need DUMP and RESTORE.
#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "core/base/line_end.h"
#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/set_options.h"
#include "core/request/redis_answers.h"
#include "proxy/route/final_error.h"
#include "proxy/route/tiers/same_value.h"
#include "proxy/route/tiers/tier_run.h"

namespace kvferry::route {

namespace {

std::optional<std::int64_t> integer_in(const request::RouteReply& reply) {
  std::int64_t number = 0;
  const bool is_read = reply.type() == request::AnswerType::Number &&
                       base::read_number(base::without_line_end(reply.bytes().substr(1)), number);
  return is_read ? std::optional(number) : std::nullopt;
}

/// Returns whether neither the effect nor the reply of a write depends on what its keys held.
bool is_blind_write(const request::RouteCommand& command) {
  if (command.command().id != redis::Id::Set) {
    return command.command().has(redis::Trait::Overwrites);
  }
  const redis::SetOptions options = redis::set_options_of(command.words());
  return options.is_plain() && (!options.form || options.is_relative());
}

class RedisTierRun final : public TierRun {
 public:
  using TierRun::TierRun;

 private:
  Plan make_plan() override {
    const redis::Command& command = asked().redis()->command();
    const bool is_read = !is_pinned() && !request::may_write(command);
    const bool is_plain = command.id == redis::Id::Get;
    if (!is_front_owner()) {
      // Commands such as TTL would describe the copy and not the key.
      const bool is_cached =
          is_read && (command.has(redis::Trait::Cacheable) || command.id == redis::Id::Mget);
      return is_cached ? Plan{.reads_front = true,
                              .is_plain = is_plain,
                              .falls_back = true,
                              .copying = Copying::Tried}
                       : Plan{};
    }
    if (is_read) {
      // Writes have deleted their keys from the back, so a miss there does not prove that a key is
      // absent.
      return {.reads_front = true,
              .is_plain = is_plain,
              .falls_back = !options().invalidates,
              .copying = Copying::Required};
    }
    if (command.id == redis::Id::Del || command.id == redis::Id::Unlink) {
      return {.copying = options().invalidates ? Copying::Tried : Copying::None};
    }
    return {.copying = is_blind_write(*asked().redis()) ? Copying::None : Copying::Required};
  }

  /// Most replies do not show whether their key exists. It may expire or be filled at any moment,
  /// so the request has an EXISTS on both sides.
  void ask_front() override {
    if (plan().is_plain) {
      forward(kFront, kMainSlot);
      return;
    }
    words_.assign(1, "EXISTS");
    for (std::size_t key = 0; key < keys().size(); ++key) {
      words_.push_back(keys().name(key));
    }
    send_words(kFront, status_slot(0), words_);
    forward(kFront, kMainSlot);
    send_words(kFront, ttl_slot(0), words_);
  }

  Found found_in_front() override {
    const request::RouteReply& main = reply(kMainSlot);
    if (!main.is_ok() && (plan().is_plain || !is_front_owner() || main.failure())) {
      return Found::Error;
    }
    const auto count = static_cast<std::int64_t>(keys().size());
    const bool has_all = plan().is_plain ? main.is_hit()
                                         : integer_in(reply(status_slot(0))) == count &&
                                               integer_in(reply(ttl_slot(0))) == count;
    if (has_all && !plan().is_plain && !is_front_owner() && may_be_miss(main)) {
      return Found::Error;  // The back is asked, which may hold data.
    }
    return has_all ? Found::Item : Found::Nothing;
  }

  /// Another client may have deleted and filled a key between the two EXISTS.
  bool may_be_miss(const request::RouteReply& main) const {
    std::string miss;
    request::append_empty_answer(asked().redis()->ask(), miss);
    return may_lack_key(main) || main.bytes() == miss;
  }

  void probe(std::size_t key) override {
    send_words(kFront, status_slot(key), {"EXISTS", keys().name(key)});
  }

  void fetch(std::size_t key) override {
    send_words(kBack, value_slot(key), {"GET", keys().name(key)});
    send_words(kBack, ttl_slot(key), {"PTTL", keys().name(key)});
  }

  void fetch_more(std::size_t key) override {
    if (!is_string(key)) {
      send_words(kBack, dump_slot(key), {"DUMP", keys().name(key)});
    }
  }

  Found found_in_back(std::size_t key) override {
    for (const request::RouteReply* const each : {&item(key), &reply(ttl_slot(key))}) {
      if (!each->is_ok()) {
        reply(status_slot(key)).copy_from(*each);
        return Found::Error;
      }
    }
    return item(key).has_value() && millis_of_copy(key) ? Found::Item : Found::Nothing;
  }

  void fill(std::size_t key, bool /*replaces*/) override {
    const std::string_view name = keys().name(key);
    const std::string ttl = std::to_string(millis_of_copy(key).value_or(1));
    if (!is_string(key)) {
      send_words(kFront, status_slot(key), {"RESTORE", name, ttl, item(key).value()});
    } else if (ttl == "0") {
      send_words(kFront, status_slot(key), {"SET", name, item(key).value(), "NX"});
    } else {
      send_words(kFront, status_slot(key), {"SET", name, item(key).value(), "NX", "PX", ttl});
    }
  }

  void erase(std::size_t child, std::size_t key) override {
    send_words(child, status_slot(key), {"DEL", keys().name(key)});
  }

  void ask_type() override { send_words(kBack, status_slot(0), {"TYPE", keys().name(0)}); }

  void read_value(std::size_t child, std::size_t slot) override {
    send_words(child, slot, value_read(type(), keys().name(0)));
  }

  bool has_same_value(const request::RouteReply& front, const request::RouteReply& back) override {
    return is_same_redis_value(type(), front.bytes(), back.bytes());
  }

  std::string_view type() { return base::trim(reply(status_slot(0)).bytes(), "+\r\n"); }

  bool is_string(std::size_t key) {
    return !reply(value_slot(key)).bytes().starts_with("-WRONGTYPE");
  }
  request::RouteReply& item(std::size_t key) {
    return reply(is_string(key) ? value_slot(key) : dump_slot(key));
  }

  /// Returns 0 for no expiry, and nothing if the key has expired.
  std::optional<std::int64_t> millis_of_copy(std::size_t key) {
    const std::int64_t limit = base::Millis(std::chrono::seconds(options().ttl_max)).count();
    const std::int64_t reported = integer_in(reply(ttl_slot(key))).value_or(0);
    if (reported == -1) {
      return limit;
    }
    const std::int64_t elapsed =
        std::chrono::ceil<base::Millis>(setup().loop.now() - fetched_at(key)).count();
    if (reported <= elapsed) {
      return std::nullopt;
    }
    return limit == 0 ? reported - elapsed : std::min(limit, reported - elapsed);
  }

  std::vector<std::string_view> words_;
};

}  // namespace

std::unique_ptr<StepRun> make_redis_tier_run(TierRoute& route) {
  return std::make_unique<RedisTierRun>(route);
}

}  // namespace kvferry::route
