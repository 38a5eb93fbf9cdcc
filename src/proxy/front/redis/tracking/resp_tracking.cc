#include "proxy/front/redis/tracking/resp_tracking.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <utility>

#include "core/acl/user.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/key_spec.h"

namespace kvferry::front {

RespTracking::RespTracking(RespConnection& client, const RespLogin& login,
                           const RespBlocking& blocking)
    : client_(client),
      login_(login),
      blocking_(blocking),
      watch_(*this),
      task_(net::Task::Callback::to<&RespTracking::run_task>(this)),
      rules_seen_(login.access().changes()) {
  client_.stats().resp.tracking_clients.add(1);
}

RespTracking::~RespTracking() {
  client_.client_info().edit_texts([](ClientInfo::Texts& texts) {
    texts.tracking_flags.clear();
    texts.redirect = -1;
  });
  client_.stats().resp.tracking_clients.sub(1);
  client_.stats().resp.tracking_prefixes.sub(mode_.prefixes.size());
}

/// Returns the target of the client's requests, apart from a slow lane, or null if it is gone.
call::Target* RespTracking::home_target() const {
  if (login_.is_passthrough()) {
    const call::RedisLoginPtr& login = login_.backend_login();
    return login == nullptr ? nullptr : &login->target();
  }
  const SessionHost& host = client_.host();
  const std::string& pool = login_.access().user().additions().pool;
  return pool.empty() ? &host.target() : host.context().commands.redis_pool(pool);
}

/// Moves the watch to the present target. Returns the error text if that cannot be watched.
///
/// With OPTIN, it accepts such a target, because libraries like rueidis ask for that mode on every
/// connection. The watch then stays unbound, so each cached read is followed by its invalidation.
std::string_view RespTracking::follow_target(const TrackingMode& mode) {
  call::Target* const target = home_target();
  if (target == watched_target_ && (watch_.is_bound() || (mode.is_opt_in && lacks_sources_))) {
    return {};
  }
  if (watch_.is_bound()) {
    on_all_changed();
  }
  watched_target_ = target;
  const std::string_view error = watch_.bind(dynamic_cast<call::Trackable*>(target), scope_);
  lacks_sources_ = !error.empty();
  return mode.is_opt_in ? std::string_view() : error;
}

std::string_view RespTracking::prepare(const TrackingMode& mode) {
  const auto scope = mode.is_broadcast ? call::WatchScope::AllKeys : call::WatchScope::WatchedKeys;
  if (std::exchange(scope_, scope) != scope) {
    watch_.bind(nullptr, scope_);
  }
  const std::string_view error = follow_target(mode);
  return error.empty() ? watch_.refusal() : error;
}

bool RespTracking::holds_for_start() {
  is_holding_ = watch_.is_starting();
  if (is_holding_) {
    client_.session().hold(SessionPort::kHub);
  }
  return is_holding_;
}

void RespTracking::set_mode(TrackingMode mode) {
  client_.stats().resp.tracking_prefixes.add(mode.prefixes.size());
  client_.stats().resp.tracking_prefixes.sub(mode_.prefixes.size());
  mode_ = std::move(mode);
  is_redirect_broken_ = false;
  publish_mode();
}

void RespTracking::publish_mode() const {
  client_.client_info().edit_texts([this](ClientInfo::Texts& texts) {
    texts.tracking_flags.assign("t")
        .append(is_redirect_broken_ ? "R" : "")
        .append(mode_.is_broadcast ? "B" : "");
    texts.redirect = static_cast<std::int64_t>(mode_.redirect);
  });
}

/// Calls `visit(use, key)` for each key that matters to tracking, and once for a flush.
template <typename Visit>
void RespTracking::for_each_key(const redis::Request& request, Visit visit) {
  const KeyUse use = key_use_of(request);
  const bool is_read = use == KeyUse::Read || use == KeyUse::BlockingRead;
  const bool is_cached =
      mode_.is_opt_in ? is_default_reversed_ : !(mode_.is_opt_out && is_default_reversed_);
  if (use == KeyUse::Flush) {
    visit(use, std::string_view());
  } else if (use != KeyUse::None && (!is_read || is_cached)) {
    redis::find_keys(request.command, request.args, request.arg_count, places_);
    for (const redis::KeyPlace& place : places_.all()) {
      visit(use, request.args[place.index]);
    }
  }
}

void RespTracking::begin_call(call::Call& call) {
  // A replica or a near cache could return a value whose change has already been reported.
  call.origin.needs_primary = true;
  call.origin.is_tracked = true;
  if (!follow_target(mode_).empty()) {
    check_target();
  }
}

void RespTracking::on_request(call::Call& call, const redis::Request& request) {
  if (!mode_.is_on) {
    return;
  }
  begin_call(call);
  for_each_key(request, [this](KeyUse use, std::string_view key) { use_key(use, key); });
}

void RespTracking::on_queued(const redis::Request& request) {
  for_each_key(request, [this](KeyUse use, std::string_view key) {
    // Nothing blocks in a transaction, and the errors of its commands are not seen here.
    const KeyUse queued_use = use == KeyUse::BlockingRead   ? KeyUse::Read
                              : use == KeyUse::CertainWrite ? KeyUse::Write
                                                            : use;
    queued_.push_back({.use = queued_use, .key = std::string(key)});
  });
}

void RespTracking::on_exec(call::Call& call) {
  if (!mode_.is_on) {
    return;
  }
  begin_call(call);
  for (const QueuedKey& queued : std::exchange(queued_, {})) {
    use_key(queued.use, queued.key);
  }
}

void RespTracking::use_key(KeyUse use, std::string_view key) {
  if (use == KeyUse::Flush) {
    on_all_changed();
    return;
  }
  if (mode_.is_broadcast && !mode_.has_prefix_of(key)) {
    return;
  }
  if (use == KeyUse::BlockingRead) {
    after_blocking_.add_key(key);
  } else if (use != KeyUse::Read) {
    on_own_write(use, key);
  } else if ((mode_.is_broadcast && !may_read(key)) || !watch_.watch(key)) {
    // No change of this key would be reported, so it is invalidated at once. For example, STRLEN
    // needs only the right to write, but a broadcast omits keys that the user may not read.
    watch_.unwatch(key);  // Another source may have accepted the watch.
    invalidate(key);
  }
}

/// The server's report may arrive after the reply, when the client could already have read its own
/// cache. The reports do not name the writer, so NOLOOP can only hide a write by ending the watch,
/// which is safe only if the client knows that the key has changed.
void RespTracking::on_own_write(KeyUse use, std::string_view key) {
  if (mode_.is_broadcast) {
    if (!mode_.is_no_loop) {
      invalidate(key);
    }
  } else if (!mode_.is_no_loop) {
    if (watch_.unwatch(key)) {
      invalidate(key);
    }
  } else if (use == KeyUse::CertainWrite && watch_.unwatch(key)) {
    suppressed_at_ = loop().now();
  }
}

void RespTracking::on_dispatched(const redis::Command& command) {
  if (is_default_reversed_ && !command.name.starts_with("client|")) {
    is_default_reversed_ = false;
  }
}

void RespTracking::on_reply(const call::Call& call, bool is_error) {
  if (is_error && suppressed_at_ && call.origin.started <= *suppressed_at_) {
    on_all_changed();  // The failed write may have left a key unchanged and unwatched.
  }
  if (!queue_.is_empty() || !after_blocking_.is_empty()) {
    loop().defer(task_);
  }
}

/// Returns whether the key patterns of the client's user allow it to read `key`.
bool RespTracking::may_read(std::string_view key) {
  // No rule can deny RESET, so only the key decides the result.
  const redis::Command& reset = redis::command(redis::Id::Reset);
  const std::array<std::string_view, 2> args = {reset.name, key};
  checked_key_.clear();
  checked_key_.add(1, redis::kAccessAccess);
  const acl::AccessRequest ask{.command = reset, .args = args, .keys = checked_key_};
  return std::ranges::any_of(
      login_.access().user().selectors(),
      [&ask](const acl::Selector& selector) { return !selector.check(ask); });
}

void RespTracking::invalidate(std::string_view key) {
  queue_.add_key(key, loop().now());
  loop().defer(task_);
}

void RespTracking::on_key_changed(std::string_view key) {
  if (!mode_.is_on || (mode_.is_broadcast && !mode_.has_prefix_of(key))) {
    return;
  }
  const std::uint64_t rules = login_.access().changes();
  if (!mode_.is_broadcast || may_read(key)) {
    invalidate(key);
  } else if (std::exchange(rules_seen_, rules) != rules) {
    on_all_changed();  // The client may have cached the key under its earlier rights.
  }
}

void RespTracking::on_all_changed() {
  if (mode_.is_on) {
    queue_.add_everything(loop().now());
  }
  loop().defer(task_);
}

void RespTracking::on_source_started() {
  if (mode_.is_broadcast) {
    on_all_changed();  // The client has moved to this source, and has missed changes meanwhile.
  }
  loop().defer(task_);
}

/// It runs before the flush of the event-loop iteration, so a reply and the invalidations that
/// waited for it leave in one write.
void RespTracking::run_task() {
  SessionPort& session = client_.session();
  if (session.is_closed()) {
    return;
  }
  const bool is_watched = follow_target(mode_).empty();
  if (is_holding_ && !watch_.is_starting()) {
    is_holding_ = false;
    session.unhold(SessionPort::kHub);
  }
  send_due();
  if (mode_.is_on && !is_watched && session.is_open()) {
    session.end();  // A client empties its cache when it loses the connection.
  }
}

void RespTracking::send_due() {
  const call::Call* const oldest = client_.session().replies().oldest();
  const bool is_blocked = blocking_.is_blocked();
  std::optional<base::SteadyTime> oldest_request;
  if (oldest != nullptr && !is_blocked) {
    oldest_request = oldest->origin.started;
  }
  Invalidation due = queue_.take_due(oldest_request);
  if (!is_blocked) {
    due.add(std::exchange(after_blocking_, {}));
  }
  if (!due.is_empty()) {
    due.divide(mode_);
    send(std::move(due));
  }
}

void RespTracking::send(Invalidation invalidation) {
  const bool has_pushes = client_.version() == resp::Version::Three;
  if (mode_.redirect == 0) {
    if (has_pushes) {
      client_.push_tracking_message(invalidation.encode(client_.version()));
    }
    return;
  }
  if (const auto client_info = client_.worker().clients->find(mode_.redirect)) {
    ClientInfo::post(client_info,
                     [invalidation = std::move(invalidation)](RespConnection& receiver) {
                       if (receiver.version() == resp::Version::Three || receiver.is_subscribed()) {
                         receiver.push_tracking_message(invalidation.encode(receiver.version()));
                       }
                     });
    return;
  }
  if (!std::exchange(is_redirect_broken_, true)) {
    publish_mode();
  }
  if (has_pushes) {
    std::string text;
    resp::ReplyWriter writer(client_.version(), text);
    writer.push(2);
    writer.bulk("tracking-redir-broken");
    writer.integer(static_cast<std::int64_t>(mode_.redirect));
    client_.push_tracking_message(text);
  }
}

}  // namespace kvferry::front
