#include "proxy/route/replicas/late_removal.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/request/each_request.h"

namespace kvferry::route {
namespace {

/// A late element is near the end that was popped, so a look reads only this many from there.
constexpr std::string_view kLateElementDepthMax = "1000";
constexpr std::string_view kNothingRemoved = ":0\r\n";

/// Reads a reply to LPOS or ZRANK. An error counts as no copy.
std::int64_t copies_in(std::string_view reply) {
  std::int64_t count = 0;
  if (resp::ReplyCursor(reply).array(count)) {
    return count;
  }
  return reply.starts_with(':') ? 1 : 0;
}

class LateRemovalRun final : public EffectRun<LateRemovalRun> {
 public:
  LateRemovalRun(StepRoute& route, std::size_t& waiting) : EffectRun(route), waiting_(waiting) {}

 private:
  friend EffectRun;

  /// The words of an LREM or a ZREM of one element.
  using Removal = std::vector<std::string>;

  void start() {
    forward(kOtherChild, 0);
    then(&LateRemovalRun::on_effect_reply);
  }

  void on_effect_reply() {
    const request::RedisCommandOrBlock ask = asked().redis()->ask();
    resp::ReplyCursor replies(reply(0).bytes());
    if (std::int64_t count = 0;
        waiting_ < kLateRemovalsMax && (!ask.is_block() || replies.array(count))) {
      request::for_each_request(ask, [&](const redis::Request& request) {
        const redis::CommandId id = request.command.id;
        if (std::string_view bytes; replies.value(bytes) && bytes == kNothingRemoved &&
                                    (id == redis::Id::Lrem || id == redis::Id::Zrem)) {
          missed_.emplace_back(request.args.begin(), request.args.end());
        }
        return true;
      });
    }
    answer_like(reply(0));
    ++waiting_;
    looks_ = 0;
    pause();
  }

  void pause() {
    if (missed_.empty() || looks_ == kLateElementPauses.size()) {
      missed_.clear();
      --waiting_;
      return;
    }
    sleep(kLateElementPauses.at(looks_++));
    unchecked_ = std::exchange(missed_, {});
    then(&LateRemovalRun::look);
  }

  void look() {
    if (unchecked_.empty()) {
      pause();
      return;
    }
    count_copies(kOtherChild, kLateElementDepthMax);
    then(&LateRemovalRun::on_other_copies);
  }

  /// The reply arrives in the slot `child`. A `depth` of 0 stands for the whole list.
  void count_copies(std::size_t child, std::string_view depth) {
    const Removal& removal = unchecked_.back();
    if (removal.front() == "ZREM") {
      send_words(child, child, {"ZRANK", removal[1], removal[2]});
    } else {
      send_words(
          child, child,
          {"LPOS", removal[1], removal[3], "RANK", removal[2], "COUNT", "0", "MAXLEN", depth});
    }
  }

  void on_other_copies() {
    if (copies_in(reply(kOtherChild).bytes()) <= 0) {
      end_look(false);
      return;
    }
    count_copies(kFirstChild, "0");
    then(&LateRemovalRun::on_first_copies);
  }

  void on_first_copies() {
    const request::RouteReply& first = reply(kFirstChild);
    if (!first.is_ok() || copies_in(first.bytes()) >= copies_in(reply(kOtherChild).bytes())) {
      end_look(false);
      return;
    }
    const std::vector<std::string_view> words(unchecked_.back().begin(), unchecked_.back().end());
    send_words(kOtherChild, 0, words);
    then(&LateRemovalRun::on_removal_reply);
  }

  /// A removal that has failed may have run, so it is not repeated.
  void on_removal_reply() { end_look(reply(0).bytes() != kNothingRemoved); }

  void end_look(bool is_removed) {
    if (!is_removed) {
      missed_.push_back(std::move(unchecked_.back()));
    }
    unchecked_.pop_back();
    look();
  }

  std::size_t& waiting_;
  std::size_t looks_ = 0;
  std::vector<Removal> unchecked_;  // The current look has yet to check these.
  std::vector<Removal> missed_;     // These wait for the next look.
};

}  // namespace

std::unique_ptr<StepRun> LateRemoval::make_run() {
  return std::make_unique<LateRemovalRun>(*this, waiting_);
}

}  // namespace kvferry::route
