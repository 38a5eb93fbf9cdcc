#include "proxy/pool/reliable_deletes.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <iterator>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "core/base/object_pool.h"
#include "core/call/server_errors.h"
#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/backend/command_connection.h"
#include "proxy/backend/deletes/delete_format.h"
#include "proxy/backend/deletes/delete_log.h"
#include "proxy/fanout/merge_failure.h"
#include "proxy/fanout/merge_text.h"

namespace kvferry::pool {
namespace {

bool is_redis_delete(const redis::Command& command, std::size_t arg_count) {
  return (command.id == redis::Id::Del || command.id == redis::Id::Unlink) && arg_count > 1;
}

}  // namespace

/// One client's delete. It consists of parts, each of which is a request to one server.
class ReliableDeletes::Operation final : public call::ReplySink {
 public:
  struct Key {
    std::uint32_t server = 0;
    std::uint32_t home = 0;
    std::string_view text;
  };
  /// A run of packed records in records_.
  struct Records {
    std::size_t begin = 0;
    std::size_t end = 0;
  };
  /// Whether the client receives a part's reply.
  enum class Reply : std::uint8_t { Wanted, Dropped };

  void begin(std::shared_ptr<Operations> owner, call::CallPool& calls,
             std::shared_ptr<const PoolSnapshot> snapshot, call::Call& parent) {
    owner_ = std::move(owner);
    calls_ = &calls;
    snapshot_ = std::move(snapshot);
    parent_ = &parent;
    outstanding_ = 1;
  }
  /// Answers the client after the last reply, which may be at once. No part may follow.
  void commit() {
    if (--outstanding_ == 0) {
      finish();
    }
  }

  Key place(std::string_view key) const;
  Records pack(backend::DeleteRecord::Kind kind, std::uint32_t database, std::span<const Key> keys);
  /// Returns the call for a new part, which the caller must send to `server`.
  call::Call& add_part(std::uint32_t server, const Records& records, Reply reply);
  /// Makes sure that `request` reaches the home of `key`, if that is not its server.
  template <typename Request>
  void reach_home(const Path<Request>& path, const Key& key, const Records& records,
                  const Request& request) {
    if (key.home == key.server || key.home == placement::kNoServer) {
      return;
    }
    if (snapshot_->health[key.home]->is_down()) {
      log(key.home, records);
    } else {
      path.send(key.home, add_part(key.home, records, Reply::Dropped), request);
    }
  }
  /// Calls `use(first key, records, request)` for each group of keys with one server and one home.
  template <typename Use>
  void split(const redis::Request& request, Use use);

  call::Flow on_reply(call::Call& call, const call::ReplyPart& piece) override;

 private:
  struct Part {
    std::uint32_t server = 0;
    Records records;
    Reply use = Reply::Wanted;
    std::string reply{};
    memcache::ReplyCode code = memcache::ReplyCode::None;
    call::Failure failure{};

    bool has_error() const { return memcache::is_error(code); }
    bool is_missed() const {
      return failure ? failure != call::not_sent(call::FailureKind::Rejected)
                     : has_error() && call::is_server_state_error(reply);
    }
  };

  void log(std::uint32_t server, const Records& records) const;
  Part merge() const;
  void finish();

  std::shared_ptr<Operations> owner_;  // Null while this object is free.
  call::CallPool* calls_ = nullptr;
  std::shared_ptr<const PoolSnapshot> snapshot_;
  call::Call* parent_ = nullptr;
  std::size_t outstanding_ = 0;  // The unanswered parts, and one until commit().
  std::vector<Part> parts_;
  std::string records_;
  std::string_view command_;  // The name of a Redis command.
  // Buffers of split().
  std::vector<Key> keys_;
  std::vector<std::string_view> args_;
  std::string bytes_;
};

struct ReliableDeletes::Operations {
  base::ObjectPool<Operation> pool;
};

ReliableDeletes::Operation::Key ReliableDeletes::Operation::place(std::string_view key) const {
  std::uint64_t random_state = 1;  // The configuration rules out the random distribution.
  const std::uint32_t server = snapshot_->placement->select(key, random_state);
  return {.server = server,
          .home = snapshot_->home_placement == snapshot_->placement
                      ? server
                      : snapshot_->home_placement->select(key, random_state),
          .text = key};
}

ReliableDeletes::Operation::Records ReliableDeletes::Operation::pack(
    backend::DeleteRecord::Kind kind, std::uint32_t database, std::span<const Key> keys) {
  const std::size_t offset = records_.size();
  for (const Key& key : keys) {
    backend::pack_delete({.kind = kind, .database = database, .key = key.text}, records_);
  }
  return {.begin = offset, .end = records_.size()};
}

call::Call& ReliableDeletes::Operation::add_part(std::uint32_t server, const Records& records,
                                                 Reply reply) {
  call::Call& child = calls_->acquire_child(*parent_, *this);
  child.origin.is_delete = true;
  child.command = parent_->command;
  child.reply_kind = parent_->reply_kind;
  child.redis_command = parent_->redis_command;
  child.owner_index = static_cast<std::uint32_t>(parts_.size());
  parts_.push_back({.server = server, .records = records, .use = reply});
  ++outstanding_;
  return child;
}

template <typename Use>
void ReliableDeletes::Operation::split(const redis::Request& request, Use use) {
  const backend::RedisOptions& options = snapshot_->options.redis;
  const auto group_of = [](const Key& key) { return std::pair(key.server, key.home); };
  command_ = request.command.name;
  keys_.clear();
  for (const std::string_view key : request.args.subspan(1)) {
    keys_.push_back(place(key));
  }
  std::ranges::sort(keys_, {}, group_of);
  for (std::span<const Key> rest = keys_; !rest.empty();) {
    std::size_t count = 1;
    while (count < rest.size() && count != options.split_batch &&
           group_of(rest[count]) == group_of(rest.front())) {
      ++count;
    }
    const std::span<const Key> group = rest.first(count);
    rest = rest.subspan(count);
    redis::Request part = request;
    if (count != keys_.size()) {
      args_.assign(1, request.args.front());
      std::ranges::transform(group, std::back_inserter(args_), &Key::text);
      bytes_.clear();
      resp::append_request(args_, bytes_);
      part.args = args_;
      part.arg_count = static_cast<std::uint32_t>(args_.size());
      part.bytes = bytes_;
    }
    use(group.front(),
        pack(backend::DeleteRecord::Kind::RedisKey, options.db_base + request.database, group),
        part);
  }
}

void ReliableDeletes::Operation::log(std::uint32_t server, const Records& records) const {
  if (server != placement::kNoServer && records.begin != records.end) {
    snapshot_->delete_logs[server]->append(
        std::string_view(records_).substr(records.begin, records.end - records.begin),
        backend::log_limit_of(snapshot_->options));
  }
}

call::Flow ReliableDeletes::Operation::on_reply(call::Call& call, const call::ReplyPart& piece) {
  Part& part = parts_[call.owner_index];
  part.reply += piece.bytes;
  part.code = piece.code;
  part.failure = piece.failure;
  if (!piece.is_last) {
    return call::Flow::Continue;
  }
  if (piece.is_broken) {
    part.code = memcache::ReplyCode::ServerError;
    part.failure = fanout::kLostPart;
    part.reply = backend::failure_line(snapshot_->options, {},
                                       {.kind = part.failure.kind, .may_have_run = true});
  }
  if (part.is_missed()) {
    log(part.server, part.records);
  }
  if (part.use == Reply::Wanted) {
    parent_->answerer = call.answerer;
  }
  calls_->release(call);
  commit();
  return call::Flow::Continue;
}

/// Returns the reply to a DEL with several parts, which is the same as without a delete log. The
/// parts are sorted by server.
ReliableDeletes::Operation::Part ReliableDeletes::Operation::merge() const {
  const backend::PoolOptions& options = snapshot_->options;
  backend::OnPartial rule = options.on_partial;
  std::int64_t sum = 0;
  std::size_t servers = 0;
  std::size_t failed_servers = 0;
  const Part* previous = nullptr;
  const Part* failed = nullptr;
  for (const Part& part : parts_) {
    servers += previous == nullptr || previous->server != part.server ? 1 : 0;
    previous = &part;
    if (part.code == memcache::ReplyCode::Number) {
      std::uint32_t count = 0;
      std::from_chars(part.reply.data() + 1, part.reply.data() + part.reply.size(), count);
      sum += count;
    } else {
      failed_servers += failed == nullptr || failed->server != part.server ? 1 : 0;
      failed = &part;
      rule = fanout::on_partial_after(rule, part.failure);
    }
  }
  Part merged;
  if (failed == nullptr || rule == backend::OnPartial::Null) {
    merged.reply = resp::LengthLine(':', static_cast<std::uint64_t>(sum)).text();
    merged.code = memcache::ReplyCode::Number;
    return merged;
  }
  merged.reply = fanout::partial_line(options, {.command = command_,
                                                .done = servers - failed_servers,
                                                .total = servers,
                                                .counted = sum,
                                                .first_failure = failed->reply});
  merged.code = memcache::ReplyCode::ServerError;
  merged.failure =
      fanout::merged_failure(fanout::partial_kind(failed->failure), parts_, &Part::failure);
  return merged;
}

void ReliableDeletes::Operation::finish() {
  constexpr std::size_t kKeysKeptMax = 256;
  std::erase_if(parts_, [](const Part& part) { return part.use == Reply::Dropped; });
  const Part result = parts_.size() == 1 ? std::move(parts_.front()) : merge();
  call::Call& parent = *parent_;
  const std::shared_ptr<Operations> owner = std::move(owner_);
  if (keys_.capacity() > kKeysKeptMax) {
    *this = Operation();
  }
  parts_.clear();
  backend::recycle(records_);
  backend::recycle(bytes_);
  snapshot_.reset();
  owner->pool.put_back(*this);
  parent.sink->on_reply(parent, {.bytes = result.reply,
                                 .code = result.code,
                                 .is_first = true,
                                 .is_last = true,
                                 .failure = result.failure});
}

ReliableDeletes::Operation& ReliableDeletes::begin(call::CallPool& calls,
                                                   std::shared_ptr<const PoolSnapshot> snapshot,
                                                   call::Call& call) {
  if (operations_ == nullptr) {
    operations_ = std::make_shared<Operations>();
  }
  Operation& operation = operations_->pool.take_or_make();
  operation.begin(operations_, calls, std::move(snapshot), call);
  return operation;
}

bool ReliableDeletes::send(const Path<memcache::Request>& path, call::Call& call,
                           const memcache::Request& request) {
  using Kind = backend::DeleteRecord::Kind;
  if (request.command != memcache::Command::Delete && request.command != memcache::Command::Md) {
    return false;
  }
  Operation& operation = begin(path.calls, path.snapshot, call);
  const Operation::Key key = operation.place(request.key);
  const Operation::Records records =
      operation.pack(request.base64_key ? Kind::Base64Key : Kind::MemcachedKey, 0, {&key, 1});
  operation.reach_home(path, key, records, request);
  path.send(key.server, operation.add_part(key.server, records, Operation::Reply::Wanted), request);
  operation.commit();
  return true;
}

bool ReliableDeletes::send(const Path<redis::Request>& path, call::Call& call,
                           const redis::Request& request) {
  if (!is_redis_delete(request.command, request.arg_count) || !request.is_complete()) {
    return false;
  }
  Operation& operation = begin(path.calls, path.snapshot, call);
  operation.split(request, [&](const Operation::Key& key, const Operation::Records& records,
                               const redis::Request& part) {
    operation.reach_home(path, key, records, part);
    path.send(key.server, operation.add_part(key.server, records, Operation::Reply::Wanted), part);
  });
  operation.commit();
  return true;
}

bool ReliableDeletes::send(const Path<redis::Request>& path, call::Call& call,
                           const redis::Block& block, Path<redis::Block>::Send execute) {
  const auto is_delete = [](const redis::QueuedCommand& queued) {
    return is_redis_delete(*queued.command, queued.arg_count);
  };
  if (block.commands.empty() || !std::ranges::all_of(block.commands, is_delete)) {
    return false;
  }
  Operation& operation = begin(path.calls, path.snapshot, call);
  std::uint32_t server = placement::kNoServer;
  Operation::Records all;
  redis::for_each_request(block, [&](const redis::Request& request) {
    operation.split(request, [&](const Operation::Key& key, const Operation::Records& records,
                                 const redis::Request& part) {
      operation.reach_home(path, key, records, part);
      server = key.server;
      all.end = records.end;
    });
    return true;
  });
  execute(server, operation.add_part(server, all, Operation::Reply::Wanted), block);
  operation.commit();
  return true;
}

}  // namespace kvferry::pool
