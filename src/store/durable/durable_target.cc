#include "store/durable/durable_target.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "core/call/client_rules.h"
#include "core/protocol/memcache/token_walker.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/request.h"
#include "core/request/redis_answers.h"
#include "store/durable/client.h"
#include "store/durable/database.h"
#include "store/durable/lane.h"
#include "store/local/redis_store_target.h"
#include "store/local/store_hub.h"

namespace kvferry::durable {
namespace {

/// The target charges the memory budget in steps of this size.
constexpr std::size_t kChargeStepBytes = std::size_t{256} << 10;

void refuse_exchange(const Exchange& exchange, std::string_view redis_error,
                     std::string_view memcached_line, call::FailureKind kind) {
  if (exchange.is_redis()) {
    request::refuse_redis(*exchange.call, redis_error, kind);
  } else {
    call::fail(*exchange.call, memcached_line, call::not_sent(kind));
  }
}

Path path_for(const memcache::Request& request) {
  using memcache::Command;
  const bool is_read =
      request.command == Command::Get || request.command == Command::Gets ||
      (request.command == Command::Mg && !memcache::has_meta_flag(request.line_text(), 'N') &&
       !memcache::has_meta_flag(request.line_text(), 'T'));
  return is_read ? Path::Lookups : Path::Executor;
}

Path path_for(const redis::Command& command) {
  // Only the executor has the store's scripts.
  if ((command.flags & redis::kReadonly) == 0 || command.key_rule == redis::KeyRule::Script) {
    return Path::Executor;
  }
  return command.id == redis::Id::Keys ? Path::Listings : Path::Lookups;
}

Path path_for(const redis::Block& block) {
  const auto needs = [&block](Path path) {
    return std::ranges::any_of(block.commands, [path](const redis::QueuedCommand& queued) {
      return path_for(*queued.command) == path;
    });
  };
  if (needs(Path::Executor)) {
    return Path::Executor;
  }
  return needs(Path::Listings) ? Path::Listings : Path::Lookups;
}

}  // namespace

class DurableTarget::Core final : private call::BodySink {
 public:
  Core(net::Loop& loop, std::shared_ptr<Database> database, base::MemoryBudget& budget,
       local::StoreHub* hub)
      : context_{.loop = &loop, .client = &client_, .budget = &budget, .hub = hub},
        client_(loop, std::move(database)) {}
  ~Core() { context_.budget->release(charged_bytes_); }
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  const std::shared_ptr<Database>& database() const noexcept { return client_.database(); }
  local::StoreHub* hub() const noexcept { return context_.hub; }

  void send(call::Call& call, const memcache::Request& request) {
    Exchange exchange{.call = &call,
                      .path = path_for(request),
                      .request = spare_request({}),
                      .reply_bytes_max = reply_bytes_max()};
    const bool has_value = memcache::has_value(request.command);
    if (has_value && request.value_bytes > database()->item_bytes_max()) {
      refuse_as_too_large(exchange, request.value_bytes);
      return;
    }
    exchange.request.reserve(request.line.size() + request.value.size() + memcache::kValueEndBytes);
    exchange.request.append(request.line);
    if (!request.has_complete_value) {
      begin_upload(std::move(exchange));
      return;
    }
    if (has_value) {
      exchange.request.append(request.value).append("\r\n");
    }
    submit(std::move(exchange));
  }

  void send(call::Call& call, const redis::Request& request) {
    Exchange exchange = redis_exchange(call, Exchange::Kind::Command, request.version,
                                       request.database, request.bytes);
    exchange.path = path_for(request.command);
    prepare_scripts(request.command, exchange);
    if (!request.is_complete()) {
      begin_upload(std::move(exchange));
      return;
    }
    if (is_publication(request.command)) {
      exchange.publications.push_back(
          {.command = &request.command, .request_bytes = request.bytes.size()});
    }
    submit(std::move(exchange));
  }

  void watch(call::Call& call, const redis::Request& request, std::shared_ptr<Watches> watches,
             std::size_t index) {
    Exchange exchange = redis_exchange(call, Exchange::Kind::Watch, request.version,
                                       request.database, request.bytes);
    exchange.watches = std::move(watches);
    exchange.watch_index = index;
    submit(std::move(exchange));
  }

  void execute(call::Call& call, const redis::Block& block, std::shared_ptr<Watches> watches) {
    Exchange exchange =
        redis_exchange(call, Exchange::Kind::Transaction, block.version, block.database, {});
    exchange.path = watches == nullptr ? path_for(block) : Path::Executor;
    exchange.command_count = block.commands.size();
    exchange.watches = std::move(watches);
    exchange.request.reserve(block.bytes.size());
    for (const redis::QueuedCommand& queued : block.commands) {
      prepare_scripts(*queued.command, exchange);
      if (is_publication(*queued.command)) {
        exchange.publications.push_back({.command = queued.command,
                                         .request_at = exchange.request.size(),
                                         .request_bytes = queued.size_bytes});
      }
      exchange.request.append(block.bytes.substr(queued.begin, queued.size_bytes));
    }
    submit(std::move(exchange));
  }

  void prefetch(std::span<const std::string_view> keys) { client_.prefetch(keys); }

  void trim() {
    client_.trim();
    last_lane_ = nullptr;
    std::erase_if(lanes_, [](const auto& entry) { return entry.second.is_idle(); });
    charge_budget();
  }

  void shut() {
    for (auto& [id, lane] : lanes_) {
      lane.shut();
    }
  }

  bool is_drained() const {
    return uploads_.empty() &&
           std::ranges::all_of(lanes_, [](const auto& entry) { return entry.second.is_idle(); });
  }

 private:
  bool is_publication(const redis::Command& command) const {
    return context_.hub != nullptr && (command.flags & redis::kPubSub) != 0;
  }

  void prepare_scripts(const redis::Command& command, Exchange& exchange) const {
    if (command.key_rule == redis::KeyRule::Script && exchange.scripts == nullptr) [[unlikely]] {
      exchange.scripts = std::make_unique<Exchange::Scripts>(
          Exchange::Scripts{.rules = std::string(call::script_rules_of(exchange.call->origin)),
                            .subscriptions = hub() == nullptr ? nullptr : hub()->shared_counts()});
    }
  }

  std::size_t reply_bytes_max() const {
    const std::size_t limit = context_.budget->limit_bytes();
    return limit == 0 ? local::kStoreReplyBytesMax
                      : std::min(local::kStoreReplyBytesMax, limit / 4);
  }

  std::string spare_request(std::string_view bytes) {
    return std::move(context_.spare_request.assign(bytes));
  }

  Exchange redis_exchange(call::Call& call, Exchange::Kind kind, resp::Version version,
                          std::uint32_t database, std::string_view bytes) {
    return {.call = &call,
            .kind = kind,
            .version = version,
            .database = database,
            .request = spare_request(bytes),
            .reply_bytes_max = reply_bytes_max()};
  }

  void submit(Exchange&& exchange) {
    if (exchange.database >= base::kStoreDatabases) {
      request::refuse_redis(*exchange.call, base::kNoDatabaseError);
      return;
    }
    if (context_.queued_bytes() > kQueuedBytesMax) {
      refuse_exchange(exchange, "OVERLOAD kvferry: too many requests wait for the durable store",
                      "SERVER_ERROR kvferry: too many requests wait for the durable store\r\n",
                      call::FailureKind::Overload);
      return;
    }
    const call::ClientId id = exchange.call->origin.client;
    if (last_lane_ == nullptr || last_id_ != id) {
      last_id_ = id;
      last_lane_ = &lanes_.try_emplace(id, context_).first->second;
    }
    last_lane_->send(std::move(exchange));
    charge_budget();
  }

  void refuse_as_too_large(const Exchange& exchange, std::uint64_t value_bytes) const {
    refuse_exchange(exchange, local::value_size_error(value_bytes, database()->item_bytes_max()),
                    "SERVER_ERROR object too large for cache\r\n", call::FailureKind::Rejected);
  }

  void charge_budget() {
    const std::size_t bytes = context_.queued_bytes() / kChargeStepBytes * kChargeStepBytes;
    if (bytes != charged_bytes_) {
      context_.budget->charge(bytes);
      context_.budget->release(std::exchange(charged_bytes_, bytes));
    }
  }

  void begin_upload(Exchange&& exchange) {
    call::Call& call = *exchange.call;
    call.body_sink = this;
    uploads_.emplace(&call, Upload{.exchange = std::move(exchange)});
  }

  call::Flow on_body(call::Call& call, std::string_view bytes, bool is_last) override {
    Upload& upload = uploads_.at(&call);
    std::string& request = upload.exchange.request;
    upload.body_bytes += bytes.size();
    const bool is_too_large = upload.body_bytes > database()->item_bytes_max() + kHeadBytesMax;
    if (!upload.lacks_room && context_.budget->must_drop_input(upload.held_bytes)) {
      upload.lacks_room = true;
      context_.budget->release(std::exchange(upload.held_bytes, 0));
      std::string().swap(request);
    }
    if (!is_too_large && !upload.lacks_room) {
      request.append(bytes);
      upload.held_bytes += bytes.size();
      context_.budget->charge(bytes.size());
    }
    if (is_last) {
      Upload ended = end_upload(call);
      if (is_too_large) {
        refuse_as_too_large(ended.exchange, ended.body_bytes - memcache::kValueEndBytes);
      } else if (ended.lacks_room) {
        refuse_exchange(ended.exchange, "OVERLOAD kvferry: memory limit reached",
                        "SERVER_ERROR out of memory\r\n", call::FailureKind::Overload);
      } else {
        submit(std::move(ended.exchange));
      }
    }
    return call::Flow::Continue;
  }

  void on_body_lost(call::Call& call) override {
    refuse_exchange(end_upload(call).exchange, "ERR kvferry: the value is incomplete",
                    "CLIENT_ERROR bad data chunk\r\n", call::FailureKind::Rejected);
  }

  /// A request whose value is still arriving.
  struct Upload {
    Exchange exchange{};
    std::size_t held_bytes = 0;
    std::uint64_t body_bytes = 0;  // All that has arrived, held or not.
    bool lacks_room = false;       // The rest is discarded.
  };
  /// A streamed request may have this much besides its value.
  static constexpr std::size_t kHeadBytesMax = std::size_t{64} << 10;

  Upload end_upload(const call::Call& call) {
    Upload upload = std::move(uploads_.extract(&call).mapped());
    context_.budget->release(upload.held_bytes);
    return upload;
  }

  LaneContext context_;
  std::map<call::ClientId, Lane> lanes_;
  call::ClientId last_id_ = 0;
  Lane* last_lane_ = nullptr;
  std::map<const call::Call*, Upload> uploads_;
  std::size_t charged_bytes_ = 0;
  Client client_;
};

/// The keys that one client watches.
class DurableTarget::Pin final : public call::RedisPin {
 public:
  explicit Pin(const std::shared_ptr<Core>& core) : core_(core) {}

  bool is_lost() const override { return core_.expired(); }
  void send(call::Call& call, const redis::Request& request) override {
    const std::shared_ptr<Core> core = core_.lock();
    if (core == nullptr) {
      refuse(call);
    } else if (request.command.id == redis::Id::Watch) {
      core->watch(call, request, watches_, watch_count_++);
    } else {
      core->send(call, request);
    }
  }
  void execute(call::Call& call, const redis::Block& block) override {
    if (const std::shared_ptr<Core> core = core_.lock()) {
      watch_count_ = 0;
      core->execute(call, block, std::exchange(watches_, std::make_shared<Watches>()));
    } else {
      refuse(call);
    }
  }
  void unblock(call::Call& asker, call::Unblocking /*how*/) override {
    call::answer(asker, ":0\r\n", memcache::ReplyCode::Number);
  }

 private:
  ~Pin() override = default;

  static void refuse(call::Call& call) {
    request::refuse_redis(call, "UNAVAIL kvferry: a reload has removed this durable store",
                          call::FailureKind::Draining);
  }

  std::weak_ptr<Core> core_;
  std::shared_ptr<Watches> watches_ = std::make_shared<Watches>();
  std::size_t watch_count_ = 0;
};

DurableTarget::DurableTarget(net::Loop& loop, std::shared_ptr<Database> database,
                             base::MemoryBudget& budget, local::StoreHub* hub)
    : core_(std::make_shared<Core>(loop, std::move(database), budget, hub)) {}

DurableTarget::~DurableTarget() = default;

const std::shared_ptr<Database>& DurableTarget::database() const noexcept {
  return core_->database();
}

void DurableTarget::trim() {
  core_->trim();
}

void DurableTarget::prefetch(std::span<const std::string_view> keys) {
  core_->prefetch(keys);
}

void DurableTarget::shut() {
  core_->shut();
}

bool DurableTarget::is_drained() const {
  return core_->is_drained();
}

void DurableTarget::send(call::Call& call, const memcache::Request& request) {
  core_->send(call, request);
}

void DurableTarget::send(call::Call& call, const redis::Request& request) {
  core_->send(call, request);
}

void DurableTarget::execute(call::Call& call, const redis::Block& block) {
  core_->execute(call, block, nullptr);
}

std::string_view DurableTarget::join(const redis::Request& request, call::BlockPlace& place) {
  place.is_sole_server = request.command.routing == redis::Routing::Broadcast;
  return {};
}

call::Explanation DurableTarget::explain(const redis::Request& /*request*/) {
  call::Explanation explanation;
  explanation.server = "the durable store";
  explanation.reason = "this process keeps the pool's data on disk";
  return explanation;
}

call::RedisPinPtr DurableTarget::pin(call::Call& call, const redis::Request& request,
                                     call::PinUse use) {
  if (use == call::PinUse::Waiting) {
    send(call, request);  // The store has no blocking command, so this is an error.
    return nullptr;
  }
  return call::RedisPinPtr(new Pin(core_));  // NOLINT(cppcoreguidelines-owning-memory)
}

call::SubscriptionHub* DurableTarget::hub(std::string_view /*channel*/) {
  return core_->hub();
}

}  // namespace kvferry::durable
