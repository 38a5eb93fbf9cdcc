#include "proxy/route/replicas/stream_order.h"

#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/base/number_text.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/stream_options.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/request/each_request.h"

namespace kvferry::route {
namespace {

constexpr std::size_t kReplySlot = 0;
constexpr std::size_t kEffectSlot = 1;
/// A server's error for an id that its stream has passed has these words.
constexpr std::string_view kPassedIdWords = "is equal or smaller than the target stream";
/// A pause delays all later entries, which would then pause too. So polls have a pause only once
/// the stream has not grown for this long.
constexpr base::Millis kStreamStallWithoutPause{50};
constexpr base::Millis kStreamPollPause{1};
/// An entry that is not the first of its queue still polls this often, to learn of a failed child.
constexpr base::Millis kStreamQueuePause{100};

/// The time and the sequence number. Both are 0 for a text that is no id.
using EntryId = std::pair<std::uint64_t, std::uint64_t>;

EntryId entry_id_of(std::string_view text) {
  return {base::leading_number(text), base::leading_number(text.substr(text.find('-') + 1))};
}

/// Returns the first id below `own` in a reply to XREVRANGE, or zeros.
EntryId id_before(std::string_view reply, EntryId own) {
  std::vector<std::string_view> entries;
  resp::split_array(reply, entries);
  for (const std::string_view entry : entries) {
    if (const EntryId id = entry_id_of(resp::first_text_in(entry).value_or("")); id < own) {
      return id;
    }
  }
  return {};
}

/// Reads a reply to XINFO STREAM. The id counts deleted entries too.
EntryId last_id_in(std::string_view reply) {
  resp::ReplyCursor fields(reply);
  std::int64_t count = 0;
  fields.array(count);
  std::string_view text;
  while (fields.text(text) && text != "last-generated-id") {
    fields.skip();
  }
  return fields.text(text) ? entry_id_of(text) : EntryId();
}

}  // namespace

/// The entries that wait on this worker, by stream and id.
struct StreamOrder::Queue : std::multimap<std::pair<std::string, EntryId>, net::Task*> {};

namespace {

class StreamOrderRun final : public EffectRun<StreamOrderRun> {
 public:
  StreamOrderRun(StepRoute& route, StreamOrder::Queue& queue) : EffectRun(route), queue_(queue) {}

 private:
  friend EffectRun;

  /// The first new entry of one stream.
  struct Addition {
    std::string key;
    std::string id;
    bool creates_stream = false;
  };

  void start() {
    std::set<std::string> keys;
    bool has_group_read = false;
    request::for_each_request(asked().redis()->ask(), [&](const redis::Request& request) {
      has_group_read = has_group_read || request.command.id == redis::Id::Xreadgroup;
      if (request.command.id != redis::Id::Xadd) {
        return true;
      }
      const redis::StreamOptions options = redis::stream_options_of(request.args);
      if (options.end < request.args.size() && keys.emplace(request.args[1]).second) {
        additions_.push_back({.key = std::string(request.args[1]),
                              .id = std::string(request.args[options.end]),
                              .creates_stream = options.creation.empty()});
      }
      return true;
    });
    // The entries that a read brings along are not the client's, and may be older than the child.
    unconfirmed_ = additions_;
    std::erase_if(unconfirmed_,
                  [&](const Addition& each) { return has_group_read && !each.creates_stream; });
    take_next_stream();
  }

  void take_next_stream() {
    if (additions_.empty()) {
      forward(kOtherChild, kEffectSlot);
      then(&StreamOrderRun::on_effect_reply);
      return;
    }
    current_ = std::move(additions_.back());
    additions_.pop_back();
    place_ = queue_.emplace(std::pair(current_.key, entry_id_of(current_.id)), &wake_);
    send_words(kFirstChild, kReplySlot,
               {"XREVRANGE", current_.key, current_.id, "-", "COUNT", "2"});
    then(&StreamOrderRun::on_earlier_entries);
  }

  void on_earlier_entries() {
    awaited_id_ = id_before(reply(kReplySlot).bytes(), entry_id_of(current_.id));
    last_id_ = {};
    grown_at_ = setup().loop.now();
    if (awaited_id_ == EntryId()) {
      leave_queue();
    } else if (is_queued_behind()) {
      poll_after(kStreamQueuePause);
    } else {
      poll();
    }
  }

  bool is_queued_behind() const {
    return place_ != queue_.begin() && std::prev(place_)->first.first == current_.key;
  }

  void leave_queue() {
    const bool was_first = !is_queued_behind();
    const auto next = queue_.erase(place_);
    if (was_first && next != queue_.end() && next->first.first == current_.key) {
      setup().loop.defer(*next->second);
    }
    take_next_stream();
  }

  void on_wake() { end_sleep(); }

  void poll_after(base::Millis pause) {
    sleep(pause);
    then(&StreamOrderRun::poll);
  }

  void poll() {
    send_words(kOtherChild, kReplySlot, {"XINFO", "STREAM", current_.key});
    then(&StreamOrderRun::on_last_id);
  }

  void on_last_id() {
    const request::RouteReply& info = reply(kReplySlot);
    const base::SteadyTime now = setup().loop.now();
    if (const EntryId last = last_id_in(info.bytes()); last > last_id_) {
      last_id_ = last;
      grown_at_ = now;
    }
    const bool is_absent = current_.creates_stream && info.bytes().starts_with("-ERR no such key");
    const bool lacks_entry = info.is_ok() ? last_id_ < awaited_id_ : is_absent;
    if (lacks_entry && is_queued_behind()) {
      poll_after(kStreamQueuePause);
    } else if (!lacks_entry ||
               now - grown_at_ >= (is_absent ? kStreamAbsenceMax : kStreamStallMax)) {
      leave_queue();
    } else if (now - grown_at_ < kStreamStallWithoutPause) {
      poll();
    } else {
      poll_after(kStreamPollPause);
    }
  }

  void on_effect_reply() {
    if (!reply(kEffectSlot).bytes().contains(kPassedIdWords)) {
      unconfirmed_.clear();
    }
    confirm_next_stream();
  }

  /// A refused entry is no loss if a read has brought it along, or if it is gone from both
  /// children.
  void confirm_next_stream() {
    if (unconfirmed_.empty()) {
      answer_like(reply(kEffectSlot));
      return;
    }
    current_ = std::move(unconfirmed_.back());
    unconfirmed_.pop_back();
    send_words(kOtherChild, kReplySlot, {"XRANGE", current_.key, current_.id, current_.id});
    then(&StreamOrderRun::on_other_entry);
  }

  void on_other_entry() {
    if (reply(kReplySlot).bytes() != "*0\r\n") {
      confirm_next_stream();
      return;
    }
    send_words(kFirstChild, kReplySlot, {"XRANGE", current_.key, current_.id, current_.id});
    then(&StreamOrderRun::on_first_entry);
  }

  void on_first_entry() {
    if (!reply(kReplySlot).bytes().starts_with("*1\r\n")) {
      confirm_next_stream();
      return;
    }
    answer_error(
        "the command has run on the route's first child, but another child's stream has passed "
        "the entry's id",
        nullptr, call::outcome_unknown(call::FailureKind::Rejected));
  }

  StreamOrder::Queue& queue_;
  StreamOrder::Queue::iterator place_;
  net::Task wake_{net::Task::Callback::to<&StreamOrderRun::on_wake>(this)};
  std::vector<Addition> additions_;
  std::vector<Addition> unconfirmed_;
  Addition current_;
  EntryId awaited_id_;
  EntryId last_id_;
  base::SteadyTime grown_at_{};
};

}  // namespace

bool adds_stream_entry(const request::RedisCommandOrBlock& ask) {
  bool adds = false;
  request::for_each_request(ask, [&adds](const redis::Request& request) {
    adds = request.command.id == redis::Id::Xadd;
    return !adds;
  });
  return adds;
}

StreamOrder::StreamOrder(const RouteSetup& setup, const RouteChild& other)
    : EffectRoute(setup, other), queue_(std::make_unique<Queue>()) {}

StreamOrder::~StreamOrder() = default;

std::unique_ptr<StepRun> StreamOrder::make_run() {
  return std::make_unique<StreamOrderRun>(*this, *queue_);
}

}  // namespace kvferry::route
