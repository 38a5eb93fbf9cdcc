#include "proxy/pool/redis/fleet/following_watch.h"

#include <utility>

#include "core/call/relay.h"
#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/effect.h"
#include "proxy/backend/failure_text.h"
#include "proxy/backend/redirect.h"
#include "proxy/pool/redis/fleet/displacement.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using memcache::ReplyCode;
using redis::Request;

namespace {

constexpr std::string_view kAbortWord = "-EXECABORT ";
constexpr std::string_view kAbortCause = "because of: ";
constexpr std::string_view kAbortedByMove =
    "-EXECABORT Transaction discarded because of: UNAVAIL kvferry: its keys are on another "
    "backend now\r\n";

}  // namespace

/// One request on the pin. It owns itself until the last part of its reply.
class FollowingWatch::Sent final : public call::Relay {
 public:
  enum class Role : std::uint8_t { Watch, Queued, Exec, Other };

  /// Returns the call to send in place of `parent`. `request` is null for a whole transaction.
  static Call& over(FollowingWatch& watch, Call& parent, Role role, const Request* request,
                    resp::Version version) {
    // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): see leave()
    auto* const sent = new Sent(watch, parent, role, version);
    if (role == Role::Other) {
      sent->bytes_ = request->bytes;
      sent->command_ = {.command = &request->command,
                        .arg_count = request->arg_count,
                        .size_bytes = request->bytes.size()};
      sent->database_ = request->database;
      sent->is_writing_script_ = request->command.key_rule == redis::KeyRule::Script &&
                                 redis::may_change_data(request->command);
    }
    return *sent->child_;
  }

  Flow on_reply(Call& call, const call::ReplyPart& part) override {
    Call& parent = parent_;
    const bool is_error = part.is_first && part.is_last && memcache::is_error(part.code);
    if (is_error && !part.failure && has_moved(part.bytes)) {
      replace(call);
      return Flow::Continue;
    }
    if (part.is_last) {
      leave(call);
    }
    return parent.sink->on_reply(parent, part);
  }

  void on_blocked(Call& /*call*/) override { parent_.sink->on_blocked(parent_); }

 private:
  Sent(FollowingWatch& watch, Call& parent, Role role, resp::Version version)
      : watch_(watch), parent_(parent), version_(version), role_(role) {
    ++watch.users_;
    child_ = &watch.home_.context_.calls.acquire_child(parent, *this);
    child_->command = parent.command;
    child_->redis_command = parent.redis_command;
    parent.source = this;
  }
  ~Sent() = default;

  bool has_moved(std::string_view error) {
    if (is_writing_script_) {
      // A script can return any error after it has written. Only MOVED and ASK must be hidden.
      return backend::parse_redirect(error).names_node() && watch_.notice(error);
    }
    if (role_ != Role::Exec || !error.starts_with(kAbortWord)) {
      return watch_.notice(error);
    }
    const std::size_t cause = error.find(kAbortCause);
    return watch_.has_moved_ ||
           (cause != std::string_view::npos &&
            watch_.notice("-" + std::string(error.substr(cause + kAbortCause.size()))));
  }

  /// Answers the parent without the server of the pin.
  void replace(Call& call) {
    Call& parent = parent_;
    call::Target& pool = watch_.home_.pool_;
    const Role role = role_;
    const bool was_watching = watch_.is_watching_;
    const bool may_have_run = is_writing_script_;
    const backend::PoolOptions& options = watch_.home_.kept_.options();
    const std::string bytes = std::move(bytes_);
    const redis::QueuedCommand command = command_;
    const redis::Block block{
        .commands = {&command, 1}, .bytes = bytes, .version = version_, .database = database_};
    leave(call);
    if (may_have_run) {
      const backend::Failure failure{.kind = call::FailureKind::Draining,
                                     .may_have_run = true,
                                     .detail = "a script after WATCH ended with a redirect"};
      call::fail(parent, backend::failure_line(options, {}, failure), failure.summary());
    } else if (role == Role::Other) {
      parent.origin.needs_primary = true;
      redis::for_each_request(block, [&](const Request& request) {
        pool.send(parent, request);
        return true;
      });
    } else if (role != Role::Exec) {
      call::answer(parent, role == Role::Watch ? "+OK\r\n" : "+QUEUED\r\n", ReplyCode::Ok);
    } else if (was_watching) {
      call::answer(parent, null_array(block.version), ReplyCode::NotFound);
    } else {
      call::answer(parent, kAbortedByMove, ReplyCode::ServerError);
    }
  }

  void leave(Call& call) {
    watch_.home_.context_.calls.release(call);
    watch_.drop_user();
    delete this;  // NOLINT(cppcoreguidelines-owning-memory): see over()
  }

  FollowingWatch& watch_;
  Call& parent_;
  std::string bytes_;  // These three describe a request whose role is Other.
  redis::QueuedCommand command_;
  std::uint32_t database_ = 0;
  resp::Version version_;
  Role role_;
  bool is_writing_script_ = false;
};

FollowingWatch::FollowingWatch(FleetPins& home, pool::RedisPin& pin, const RedisBackend& backend,
                               std::uint32_t shard, std::vector<std::string> keys)
    : home_(home),
      pin_(&pin),
      server_(backend.server()),
      address_(backend.address()),
      keys_(std::move(keys)),
      shard_(shard) {}

void FollowingWatch::send(Call& call, const Request& request) {
  const redis::CommandId id = request.command.id;
  const bool is_first = std::exchange(is_first_request_, false);
  Sent::Role role = is_queueing_ ? Sent::Role::Queued : Sent::Role::Other;
  if (id == redis::Id::Watch) {
    role = Sent::Role::Watch;
    is_watching_ = true;
    if (!is_first) {
      home_.copy_keys(request, keys_);
    }
  } else if (id == redis::Id::Multi) {
    role = Sent::Role::Watch;  // MULTI is treated like WATCH, because its reply is OK too.
    is_queueing_ = true;
  } else if (id == redis::Id::Exec) {
    role = Sent::Role::Exec;
  }
  const bool is_write = role == Sent::Role::Exec || redis::may_change_data(request.command);
  home_.reads_.send_to_primary(shard_, call, is_write, [&](Call& noted) {
    pin_->send(Sent::over(*this, noted, role, &request, request.version), request);
  });
}

void FollowingWatch::execute(Call& call, const redis::Block& block) {
  home_.reads_.send_to_primary(shard_, call, true, [&](Call& noted) {
    pin_->execute(Sent::over(*this, noted, Sent::Role::Exec, nullptr, block.version), block);
  });
}

void FollowingWatch::release() {
  std::exchange(pin_, nullptr)->release();
  drop_user();
}

void FollowingWatch::drop_user() {
  if (--users_ == 0) {
    unlink();
    call::RedisPin::release();  // NOLINT(bugprone-parent-virtual-call): it deletes the pin
  }
}

void FollowingWatch::follow() {
  if (home_.is_home(keys_, address_)) {
    shard_ = home_.shard_of(keys_);
  } else {
    note_moved();
  }
}

void FollowingWatch::note_moved() {
  if (!std::exchange(has_moved_, true) && pin_ != nullptr && !pin_->is_lost()) {
    pin_->stats().watch_lost.add(1);
  }
}

bool FollowingWatch::notice(std::string_view error) {
  const Displacement why = displacement_of(home_.kept_.options(), error);
  if (why != Displacement::Redirected && why != Displacement::Demoted) {
    return false;
  }
  report_displacement(home_.context_, home_.kept_.options(), server_, error);
  note_moved();
  return true;
}

}  // namespace kvferry::pool
