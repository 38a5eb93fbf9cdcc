#include "proxy/front/service.h"

#include <algorithm>
#include <array>
#include <new>
#include <sys/socket.h>
#include <utility>

#include "core/base/check.h"
#include "core/net/socket.h"
#include "proxy/front/redis/commands/cluster_emulation.h"
#include "proxy/front/redis/console.h"
#include "proxy/front/session.h"
#include "proxy/front/traffic_stats.h"

namespace kvferry::front {
namespace {

/// Whether a memcached client with `reach` may send `stats <list>`.
bool may_list(const Reach& reach, std::string_view list) {
  constexpr std::array<std::string_view, 7> kTotals = {"",      "settings", "items",   "slabs",
                                                       "sizes", "proxy",    "extstore"};
  const bool names_cached_keys = list == "cachedump" || list == "detail";
  return reach.is_total() || std::ranges::find(kTotals, list) != kTotals.end() ||
         (names_cached_keys && !reach.lacks(kCacheName));
}

}  // namespace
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
    : context_(context),
      options_(std::move(options)),
      target_(&target),
      process_limit_(process_limit),
      listener_limit_(std::move(listener_limit)),
      stats_(std::make_shared<ServiceStats>()) {}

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
      Session(*this, std::move(stream), next_client_id_++, has_entered);
  session->set_peer(peer);
  sessions_.push_back(*session);
  ++live_;
  if (!has_entered) {
    stats_->connections_rejected.add(refusal_.empty() ? 1 : 0);  // Otherwise no limit is at fault.
    session->reject(refusal);
    return;
  }
  stats_->connections.add(1);
  stats_->connections_accepted.add(1);
  if (options_.resp.is_only) {
    session->await_first_login();
  }
  if (is_draining_) {
    session->drain();
  }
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

Reach Service::reach_of(const acl::User* user) const {
  if (options_.guarded_pools == nullptr) {
    return {};
  }
  return {*options_.guarded_pools, options_.entrance, user,
          *context_.users->users()->default_user()};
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

bool Service::compose_stats(std::string_view words, std::string& out) const {
  const TrafficSources traffic{
      .sampler = sampler_.get(),
      .slow_log = context_.console == nullptr ? nullptr : &context_.console->slow_log,
      .pool_id = pool_id_,
      .is_admin = options_.allows_admin,
      .now = context_.loop.now()};
  if (compose_traffic_stats(traffic, words, out)) {
    return true;
  }
  if (!may_list(reach_of(nullptr), words.substr(0, words.find(' ')))) {
    out += kOutOfReachLine;
    return true;
  }
  return context_.commands.stats(words, out);
}

void Service::report_closed(const Session& session, std::string_view reason) const {
  if (session.is_counted()) {
    (reason == "normal" ? stats_->connections_ended : stats_->connections_aborted).add(1);
  }
  if (watch::Hub* hub = context_.watch; hub != nullptr && hub->wants(watch::Stream::ConnEvents)) {
    hub->write(watch::Stream::ConnEvents, conn_close_fields(session.peer(), reason),
               watch_source());
  }
}

void Service::report_admin_command(const Session& session, std::string_view via,
                                   std::string_view command) const {
  if (!command.empty()) {
    context_.commands.on_admin_command(via, peer_text(session.peer()), command);
  }
}

void Service::for_each_session(const std::function<void(Session&)>& visit) {
  for (Session* session = sessions_.front(); session != nullptr;) {
    Session* const next = sessions_.next(*session);
    visit(*session);
    session = next;
  }
}

Session* Service::adopt(int fd) {
  const std::size_t before = live_;
  context_.loop.adopt(fd, *this);
  return live_ > before ? sessions_.back() : nullptr;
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

BinaryContext& Service::binary_context() {
  if (binary_context_ == nullptr) {
    binary_context_ = std::make_unique<BinaryContext>(context_.budget);
  }
  return *binary_context_;
}

void Service::run_maintenance() {
  paused_readers_.review();
  if (binary_context_ != nullptr) {
    binary_context_->trim();
  }
  for (std::string* const text : {&resp_reply_, &resp_scratch_}) {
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
