#include "proxy/front/service.h"

#include <new>
#include <sys/socket.h>
#include <utility>

#include "core/base/check.h"
#include "core/net/socket.h"
#include "proxy/front/redis/commands/cluster_emulation.h"
#include "proxy/front/session.h"
#include "proxy/observe/key_tracker.h"

namespace kvferry::front {
namespace {

/// run_maintenance() frees the scratch buffers of Redis clients that have grown beyond this size.
constexpr std::size_t kScratchBytesKept = std::size_t{64} * 1024;
constexpr std::string_view kTooManyLine = "ERROR Too many open connections\r\n";
constexpr std::string_view kRespTooManyLine = "-ERR max number of clients reached\r\n";

}  // namespace

std::size_t session_bytes() noexcept {
  return sizeof(Session);
}

Service::Service(const ServiceContext& context, ServiceOptions options, call::Target& target,
                 ClientLimit& process_limit, std::shared_ptr<ClientLimit> listener_limit)
    : SessionHost(context, std::move(options), target),
      process_limit_(process_limit),
      listener_limit_(std::move(listener_limit)) {}

Service::~Service() {
  KVF_CHECK(live_ == 0);
}

void Service::on_accepted(net::StreamPtr stream, const net::Address& address) {
  const PeerAddress peer = PeerAddress::of(address, stream->fd());
  if (watch::Hub* hub = context_.watch; hub != nullptr && hub->wants(watch::Stream::ConnEvents)) {
    hub->write(watch::Stream::ConnEvents, conn_new_fields(peer), watch_source());
  }
  const bool has_entered_listener = refusal_.empty() && listener_limit_->try_enter();
  const bool has_entered = has_entered_listener && process_limit_.try_enter();
  if (has_entered_listener && !has_entered) {
    listener_limit_->leave();
  }
  if (options_.tls != nullptr && !(has_entered && stream->start_tls(options_.tls))) {
    refuse_handshake(peer, has_entered);
    return;
  }
  const std::string_view too_many = options_.resp.is_only ? kRespTooManyLine : kTooManyLine;
  const std::string_view refusal = refusal_.empty() ? too_many : refusal_;
  // Close at once if the descriptor may belong to the reserve for backends, because a refused
  // session would keep it until the client has read the line. The kernel assigns the lowest free
  // descriptor, so a number above the client limit indicates the reserve.
  if (!has_entered && process_limit_.max() != 0 &&
      static_cast<std::size_t>(stream->fd()) >= process_limit_.max()) {
    static_cast<void>(
        ::send(stream->fd(), refusal.data(), refusal.size(), MSG_DONTWAIT | MSG_NOSIGNAL));
    refuse_handshake(peer, false);
    return;
  }
  if (options_.has_keepalive && !address.is_unix()) {
    net::set_keepalive(stream->fd());
  }
  auto* session = new (context_.sessions.acquire())
      Session(*this, std::move(stream), peer, next_client_id_++, has_entered);
  sessions_.push_back(*session);
  ++live_;
  if (!has_entered) {
    stats_->connections_rejected.add(refusal_.empty() ? 1 : 0);  // Otherwise no limit is at fault.
    session->reject(refusal);
    return;
  }
  stats_->connections.add(1);
  stats_->connections_accepted.add(1);
  if (needs_redis_login()) {
    session->await_login(options_.resp.handshake_timeout);
  }
  if (is_draining_) {
    session->drain();
  }
}

/// In passthrough mode, only the backends know whether a client has to log in.
bool Service::needs_redis_login() const {
  const RespOptions& resp = options_.resp;
  return resp.is_only && !resp.passes_logins &&
         (resp.password || !context_.users->users()->default_user()->is_open());
}

/// Counts a client that is closed without a session. A refused TLS client gets no handshake, and so
/// could not read an error line.
void Service::refuse_handshake(const PeerAddress& peer, bool has_entered) {
  if (has_entered) {
    listener_limit_->leave();
    process_limit_.leave();
  }
  stats_->connections_rejected.add(refusal_.empty() ? 1 : 0);
  if (watch::Hub* hub = context_.watch; hub != nullptr && hub->wants(watch::Stream::ConnEvents)) {
    hub->write(watch::Stream::ConnEvents, conn_close_fields(peer, "error"), watch_source());
  }
}

void Service::configure(const ServiceOptions& options, call::Target& target) {
  const auto value = [](const std::shared_ptr<const CommandLimits>& limits) {
    return limits == nullptr ? CommandLimits() : *limits;
  };
  const bool changes_access = &target != target_ ||
                              options.guarded_pools != options_.guarded_pools ||
                              (options.resp.limits != options_.resp.limits &&
                               value(options.resp.limits) != value(options_.resp.limits));
  if (options.max_age != options_.max_age) {
    ages_from_ = context_.loop.now();
  }
  const bool keeps_role = options.resp.reports_role && options_.resp.reports_role;
  auto replica_of = keeps_role ? options_.resp.replica_of : options.resp.replica_of;
  auto cluster = options_.resp.is_cluster_port ? options_.resp.cluster : nullptr;
  options_ = options;
  options_.resp.replica_of = std::move(replica_of);
  if (cluster != nullptr && options.resp.is_cluster_port) {
    set_cluster(std::move(cluster));
  }
  target_ = &target;
  if (changes_access) {
    for_each_session(&Session::check_again);
  }
}

void Service::set_pool_name(std::string_view name) {
  pool_id_ = observe::hash_key(name) | 1;
  if (std::exchange(pool_name_, name) != name) {
    for_each_session(&Session::check_again);
  }
}

void Service::set_cluster(std::shared_ptr<const ClusterEmulation> cluster) {
  options_.resp.replica_of.reset();
  if (const ClusterNode* const primary = cluster->own_primary()) {
    options_.resp.replica_of = {.host = primary->host, .port = primary->port};
  }
  options_.resp.cluster = std::move(cluster);
}

void Service::set_role(const std::optional<ShownPrimary>& replica_of) {
  if (std::exchange(options_.resp.replica_of, replica_of).has_value() != replica_of.has_value()) {
    for_each_session(&Session::dismiss);
  }
}

void Service::release(Session& session) {
  if (session.is_counted()) {
    stats_->connections.sub(1);
    listener_limit_->leave();
    process_limit_.leave();
  }
  session.unlink();
  --live_;
  session.~Session();
  context_.sessions.release(&session);
}

void Service::for_each_session(const std::function<void(Session&)>& visit) {
  visit_sessions(sessions_, visit);
}

void Service::drain() {
  if (!std::exchange(is_draining_, true)) {
    reads_until_ = context_.loop.now() + options_.body_timeout;
  }
  for_each_session(&Session::drain);
}

void Service::close_all() {
  is_draining_ = true;
  for_each_session([](Session& session) { session.abort("shutdown"); });
}

void Service::run_maintenance() {
  paused_readers_.review();
  if (binary_context_ != nullptr) {
    binary_context_->trim();
  }
  for (std::string* const text : {&scratch_.reply, &scratch_.text}) {
    if (text->capacity() > kScratchBytesKept) {
      std::string().swap(*text);
    }
  }
  if (options_.max_age.count() != 0) {
    for_each_session(&Session::end_if_aged);
  }
  if (options_.idle_timeout.count() == 0) {
    return;
  }
  const base::SteadyTime oldest = context_.loop.now() - options_.idle_timeout;
  for_each_session([this, oldest](Session& session) {
    if (session.is_idle_since(oldest)) {
      stats_->idle_kicks.add(1);
      session.abort("idle_timeout");
    }
  });
}

}  // namespace kvferry::front
