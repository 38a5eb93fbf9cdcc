#include "proxy/route/replicas/stream_order.h"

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

constexpr std::size_t kFirstChild = 0;
constexpr std::size_t kOtherChild = 1;
constexpr std::size_t kReplySlot = 0;
/// A pause delays all later entries, which would then pause too. So polls have a pause only once
/// the stream has not grown for this long.
constexpr base::Millis kStreamStallWithoutPause{50};
constexpr base::Millis kStreamPollPause{1};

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

class StreamOrderRun final : public StepRun {
 public:
  using StepRun::StepRun;

 private:
  /// The first new entry of one stream.
  struct Addition {
    std::string key;
    std::string id;
    bool creates_stream = false;
  };
  using Step = void (StreamOrderRun::*)();

  bool step() override {
    (this->*(next_ == nullptr ? &StreamOrderRun::start : std::exchange(next_, nullptr)))();
    return next_ != nullptr;
  }

  void start() {
    std::set<std::string> keys;
    request::for_each_request(asked().redis()->ask(), [&](const redis::Request& request) {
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
    take_next_stream();
  }

  void take_next_stream() {
    if (additions_.empty()) {
      forward(kOtherChild, kReplySlot);
      next_ = &StreamOrderRun::on_effect_reply;
      return;
    }
    current_ = std::move(additions_.back());
    additions_.pop_back();
    send_words(kFirstChild, kReplySlot,
               {"XREVRANGE", current_.key, current_.id, "-", "COUNT", "2"});
    next_ = &StreamOrderRun::on_earlier_entries;
  }

  void on_earlier_entries() {
    awaited_id_ = id_before(reply(kReplySlot).bytes(), entry_id_of(current_.id));
    last_id_ = {};
    grown_at_ = setup().loop.now();
    awaited_id_ == EntryId() ? take_next_stream() : poll();
  }

  void poll() {
    send_words(kOtherChild, kReplySlot, {"XINFO", "STREAM", current_.key});
    next_ = &StreamOrderRun::on_last_id;
  }

  void on_last_id() {
    const request::RouteReply& info = reply(kReplySlot);
    const base::SteadyTime now = setup().loop.now();
    if (const EntryId last = last_id_in(info.bytes()); last > last_id_) {
      last_id_ = last;
      grown_at_ = now;
    }
    const bool is_absent = current_.creates_stream && info.bytes().starts_with("-ERR no such key");
    const bool waits = info.is_ok() ? last_id_ < awaited_id_ && now - grown_at_ < kStreamStallMax
                                    : is_absent && now - grown_at_ < kStreamAbsenceMax;
    if (!waits) {
      take_next_stream();
    } else if (now - grown_at_ < kStreamStallWithoutPause) {
      poll();
    } else {
      sleep(kStreamPollPause);
      next_ = &StreamOrderRun::poll;
    }
  }

  void on_effect_reply() { answer_like(reply(kReplySlot)); }

  Step next_ = nullptr;
  std::vector<Addition> additions_;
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
    : StepRoute({.loop = setup.loop,
                 .calls = setup.calls,
                 .host = setup.host,
                 .children = {setup.children.front(), other}},
                kOtherChild) {}

std::unique_ptr<StepRun> StreamOrder::make_run() {
  return std::make_unique<StreamOrderRun>(*this);
}

}  // namespace kvferry::route
