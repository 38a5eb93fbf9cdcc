#include "server/runtime/pools/server_keeper.h"

#include <algorithm>
#include <cerrno>
#include <fmt/format.h>
#include <string>
#include <system_error>
#include <utility>

#include "proxy/backend/server_credentials.h"
#include "proxy/placement/address_pattern.h"
#include "proxy/pool/diversion.h"
#include "server/runtime/pools/delete_keeper.h"

namespace kvferry::runtime {
namespace {

using WatchChange = backend::ServerWatch::Change;

/// `probe` has just failed. It is null for a server that has never had an address.
std::string_view failed_check_reason(const backend::Probe* probe) {
  if (probe == nullptr) {
    return "its name has no address";
  }
  return probe->refusal().empty() && probe->error() ? probe->error()->text() : probe->refusal();
}

/// Names the pool's timeout, or `other_limit` if that is shorter. A limit of zero is none.
std::string silence_reason(const backend::PoolOptions& options, base::Millis other_limit = {}) {
  const base::Millis timeout = options.timeout.value_or(other_limit);
  const base::Millis limit = other_limit.count() == 0 ? timeout : std::min(timeout, other_limit);
  return limit.count() == 0 ? "no reply in time"
                            : fmt::format("no reply within {} ms", limit.count());
}

/// Checks and requests take turns at failing, so they name a refused connection or a silent server
/// in the same words.
std::string outage_reason(const backend::PoolOptions& options, const backend::Probe& probe) {
  if (!probe.refusal().empty() || !probe.error()) {
    return "the health check was answered with " + backend::reply_word(probe.refusal());
  }
  if (probe.error()->code() == base::ErrorCode::TimedOut && !probe.is_unreachable()) {
    return silence_reason(options, options.check_timeout);
  }
  return probe.error()->text();
}

/// Unlike the error that a client receives, this text does not depend on the pool's error style.
std::string outage_reason(const backend::PoolOptions& options, const backend::Failure& failure) {
  using Kind = backend::FailureKind;
  switch (failure.kind) {
    case Kind::ConnectRefused:
      return failure.error == EPROTO
                 ? "the TLS handshake failed"
                 : "cannot connect: " + std::generic_category().message(
                                            failure.error == 0 ? ECONNREFUSED : failure.error);
    case Kind::ConnectTimeout:
      return fmt::format("cannot connect within {} ms", options.connect_timeout.count());
    case Kind::Timeout:
      return silence_reason(options);
    case Kind::Closed:
      return failure.error == ETIMEDOUT
                 ? silence_reason(options, options.stall_timeout.value_or(base::Millis(0)))
                 : "the connection was lost";
    case Kind::BadReply:
      return "its reply is not valid in the pool's protocol";
    case Kind::Handshake:
      return fmt::format("the handshake failed: {}", backend::refusal_text(failure.refusal));
    default:
      return std::string(backend::failure_name(failure.kind));
  }
}

/// Fails for a host name that has to be resolved.
base::Result<net::Address> fixed_address_of(const placement::ServerOptions& server) {
  if (server.is_unix) {
    return net::Address::from_path(server.host);
  }
  if (server.discovery == placement::Discovery::Addresses) {
    if (const auto labelled = placement::parse_host_and_port(server.label)) {
      return net::Address::from_ip(labelled->host, server.port);
    }
  }
  return net::Address::from_ip(server.host, server.port);
}

/// The target of an SRV record is an absolute name (RFC 2782), so no search list applies to it.
std::string name_to_resolve(const placement::ServerOptions& server) {
  return server.discovery == placement::Discovery::Services ? server.host + "." : server.host;
}

}  // namespace

ServerKeeper::~ServerKeeper() = default;

ServerKeeper::ServerKeeper(const Pool& pool, placement::ServerOptions server)
    : context_(pool.context),
      options_(pool.options),
      tls_(pool.tls),
      server_(std::move(server)),
      health_(std::make_shared<backend::BackendHealth>(options_.failure_limit)),
      watch_(rules()),
      timer_(net::Timer::Callback::to<&ServerKeeper::probe>(this)),
      grace_timer_(net::Timer::Callback::to<&ServerKeeper::cut>(this)) {}

base::Result<std::unique_ptr<ServerKeeper>> ServerKeeper::make(const Pool& pool,
                                                               placement::ServerOptions server,
                                                               const ServerKeeper* before) {
  std::unique_ptr<ServerKeeper> keeper(new ServerKeeper(pool, std::move(server)));
  const placement::ServerOptions& kept = keeper->server_;
  auto address = fixed_address_of(kept);
  if (!address && !kept.is_unix && !kept.host.empty()) {
    keeper->dns_ = std::make_unique<net::DnsTracker>(
        pool.context.loop, pool.context.resolver, name_to_resolve(kept), kept.port,
        [named = keeper.get()](const auto& answer) { named->on_resolved(answer); });
  }
  if (before != nullptr) {
    keeper->take_over(*before);
  }
  if (kept.host.empty()) {
    keeper->outage_.reason = "the primary of its shard is unknown";
    keeper->mark_down();
    return keeper;
  }
  if (address) {
    keeper->address_ = *address;
  } else if (kept.is_unix) {
    return std::move(address).error();
  }
  return keeper;
}

void ServerKeeper::take_address(const ServerKeeper& other) {
  address_ = dns_ == nullptr ? other.address_ : dns_->adopt(other.address_);
}

void ServerKeeper::take_over(const ServerKeeper& before) {
  take_address(before);
  health_ = before.health_;
  watch_ = before.watch_;
  may_be_absent_ = before.may_be_absent_;
  ejections_ = before.ejections_;
  ejected_at_ = before.ejected_at_;
  taken_out_at_ = before.taken_out_at_;
  outage_ = before.outage_;
  failed_checks_ = before.failed_checks_;
  is_suspect_ = before.is_suspect_;
  is_doubted_ = before.is_doubted_ && options_.diversion.is_on();
  doubted_until_ = before.doubted_until_;
  passed_at_ = before.passed_at_;
  well_at_ = before.well_at_;
  debt_ = before.owes_flush() ? Debt::Retry : Debt::None;
}

void ServerKeeper::start() {
  is_started_ = true;
  health_->set_failure_limit(options_.failure_limit);
  watch_.set_rules(rules());
  if (dns_ != nullptr) {
    dns_->start();
  }
  if (deletes_ != nullptr) {
    deletes_->start();
  }
  pay_debt();
  await_check();
}

bool ServerKeeper::is_resolving() const {
  return dns_ != nullptr && !address_.is_set() && !health_->is_down();
}

bool ServerKeeper::has_replicas() const {
  return options_.topology.kind != backend::TopologyKind::Fixed &&
         options_.topology.kind != backend::TopologyKind::Dns;
}

backend::ServerWatch::Rules ServerKeeper::rules() const {
  if (options_.diversion.is_on()) {
    return pool::diverting_watch_rules(options_);
  }
  return {.interval = options_.check_interval,
          .out = backend::returns_by_itself(options_) ? base::Millis(0) : options_.retry_timeout,
          .hold = options_.return_hold,
          .rise = options_.rise,
          .fall = options_.fall};
}

bool ServerKeeper::has_fallen() const {
  return watch_.state() != backend::ServerWatch::State::In && !backend::returns_by_itself(options_);
}

std::optional<Outage> ServerKeeper::outage() const {
  if (is_taken_out()) {
    return Outage{.reason = "an operator has ejected it", .since = taken_out_at_};
  }
  // A worker marks the server down shortly before its report arrives here.
  if (health_->is_reported_up() || outage_.since == base::WallTime()) {
    return std::nullopt;
  }
  return outage_;
}

void ServerKeeper::mark_down() {
  if (!health_->is_down()) {
    outage_.since = base::WallTime::clock::now();
  }
  health_->set_down();
}

void ServerKeeper::await_check() {
  ticket_.release();
  const base::SteadyTime now = context_.loop.now();
  const auto next = watch_.next_check(now);
  if (server_.host.empty()) {
    return;
  }
  if (next && (rules().interval.count() != 0 || has_fallen())) {
    context_.loop.timers().arm(timer_, *next);
  } else if (is_watched()) {
    context_.loop.timers().arm(timer_, now + (next ? kReturnCheckInterval : kIdleCheckInterval));
  } else if (address_.is_set() && !health_->has_answered()) {
    context_.loop.timers().arm(timer_, health_->is_silent() ? now + kSilentCheckInterval : now);
  }
}

bool ServerKeeper::is_watched() const {
  return rules().interval.count() != 0 || watch_.state() != backend::ServerWatch::State::In ||
         has_replicas();
}

void ServerKeeper::on_resolved(const base::Result<net::Resolution>& answer) {
  if (!answer) {
    context_.log.write(
        base::LogLevel::Warning, "pool", "cannot resolve the name of a backend",
        {{"pool", options_.name}, {"backend", server_.label}, {"error", answer.error().text()}});
    if (!address_.is_set()) {
      if (answer.error().code() == base::ErrorCode::NotFound &&
          options_.topology.kind == backend::TopologyKind::Dns &&
          !std::exchange(may_be_absent_, true)) {
        context_.publish_soon();
      }
      outage_.reason = "cannot resolve its name: " + answer.error().text();
      mark_down();
      react_to_down();
    }
    return;
  }
  if (net::update_address(address_, *answer)) {
    on_moved();
  }
}

void ServerKeeper::search_addresses() {
  if (dns_ == nullptr || dns_->addresses().size() < 2) {
    return;
  }
  if (search_ == nullptr) {
    const auto on_found = [this](const net::Address& address) {
      // The name may have lost the address during the search.
      if (std::ranges::count(dns_->addresses(), address) == 0) {
        return;
      }
      context_.log.write(base::LogLevel::Notice, "pool", "using another address of a backend",
                         {{"pool", options_.name},
                          {"backend", server_.label},
                          {"unreachable", address_.to_string()},
                          {"address", address.to_string()}});
      address_ = address;
      on_moved();
    };
    search_ = std::make_unique<backend::AddressSearch>(
        backend::AddressSearch::Setup{.loop = context_.loop,
                                      .timeout = options_.check_timeout,
                                      .question = backend::probe_question(options_, server_),
                                      .tls = backend::tls_of(options_, server_, tls_),
                                      .host = server_.host,
                                      .on_found = on_found});
  }
  search_->start(address_, dns_->addresses());
}

void ServerKeeper::on_moved() {
  // The new address gets a new health object. Workers go on failing at the old address until they
  // have the new snapshot, and those failures must count in the old object.
  const backend::BackendHealth::Order order = health_->order();
  const bool has_missed_write = health_->has_missed_write();
  const std::uint64_t run = health_->admitted_run();
  health_ = std::make_shared<backend::BackendHealth>(options_.failure_limit);
  health_->admit_run(run);
  health_->set_order(order);
  health_->set_missed_write(has_missed_write);
  awaits_flush_ = awaits_replay_ = false;
  flusher_.reset();
  pay_debt();
  if (deletes_ != nullptr) {
    deletes_->start_over();
  }
  if (watch_.state() != backend::ServerWatch::State::In) {
    health_->set_down();
    prober_.reset();  // A check that is under way concerns the old address.
    timer_.cancel();
    watch_.on_moved(context_.loop.now());
    probe();
  } else if (!is_watched()) {
    prober_.reset();
    await_check();
  }
  context_.publish_soon();
}

void ServerKeeper::on_failed(const backend::Failure& failure) {
  if (address_.is_set() && backend::speaks_against_server(options_, failure)) {
    outage_.reason = outage_reason(options_, failure);
  }
  if (health_->refused_run() != 0) {
    flush();
  }
  if (dns_ != nullptr) {
    dns_->refresh();
    search_addresses();
  }
}

void ServerKeeper::on_down() {
  // The server may have moved to a new address since the worker sent its report.
  if (!health_->is_down() || server_.host.empty()) {
    return;
  }
  outage_.since = base::WallTime::clock::now();
  react_to_down();
}

void ServerKeeper::react_to_down() {
  const bool returns_by_itself = backend::returns_by_itself(options_);
  // A server that has never answered is being checked already.
  if ((returns_by_itself && !is_watched() && !health_->has_answered()) ||
      watch_.on_failures(context_.loop.now()) != WatchChange::Fallen) {
    return;
  }
  if (returns_by_itself) {
    await_check();
    if (options_.diversion.is_on()) {
      context_.publish_soon();
    }
  } else {
    eject();
  }
}

void ServerKeeper::take_out(base::Millis grace) {
  context_.log.write(base::LogLevel::Notice, "pool", "backend ejected by an operator",
                     {{"pool", options_.name},
                      {"backend", server_.label},
                      {"grace_ms", std::to_string(grace.count())}});
  const std::optional<Outage> current = outage();
  taken_out_at_ = current ? current->since : base::WallTime::clock::now();
  well_at_ = {};  // The other proxies get the command at other times.
  health_->set_order(backend::BackendHealth::Order::Drain);
  context_.publish();  // The change reaches the workers before the reply to the command does.
  context_.loop.timers().arm(grace_timer_, context_.loop.now() + grace);
}

void ServerKeeper::cut() {
  health_->set_order(backend::BackendHealth::Order::Out);
  context_.publish();
}

void ServerKeeper::let_in() {
  report(base::LogLevel::Notice, "backend readmitted by an operator");
  grace_timer_.cancel();
  awaits_flush_ = awaits_replay_ = false;
  if (deletes_ != nullptr) {
    deletes_->wake();
  }
  timer_.cancel();
  watch_.on_returned(context_.loop.now());
  health_->set_order(backend::BackendHealth::Order::None);
  if (!server_.host.empty()) {
    health_->set_up();
  }
  await_check();
  context_.publish();
}

void ServerKeeper::eject() {
  ++ejections_;
  ejected_at_ = base::WallTime::clock::now();
  context_.log.write(base::LogLevel::Warning, "pool", "backend ejected",
                     {{"pool", options_.name},
                      {"backend", server_.label},
                      {"for_ms", std::to_string(watch_.out_time().count())}});
  await_check();
  context_.publish_soon();
}

void ServerKeeper::probe() {
  if (!is_watched() && health_->has_answered()) {
    ticket_.release();  // A worker has had a reply since the timer was armed.
    return;
  }
  if (!is_watched() && !ticket_.acquire()) {
    return;
  }
  if (!address_.is_set()) {
    on_probed(false);
    return;
  }
  if (prober_ != nullptr && prober_->is_asking()) {
    return;  // The callback of the check in progress continues from here.
  }
  if (prober_ == nullptr) {
    prober_ = std::make_unique<backend::Probe>(
        context_.loop, options_.check_timeout,
        [this](bool is_well) {
          if (prober_->lacked_descriptor()) {
            context_.loop.timers().arm(timer_, context_.loop.now() + options_.check_timeout);
          } else {
            on_probed(is_well);
          }
        },
        backend::probe_question(options_, server_));
  }
  prober_->start(address_, backend::tls_of(options_, server_, tls_), server_.host);
}

void ServerKeeper::on_probed(bool is_well) {
  if (!is_well) {
    if (prober_ != nullptr) {
      outage_.reason = outage_reason(options_, *prober_);
    }
    search_addresses();
  }
  follow_doubt(is_well);
  note_contact(is_well);
  if (!is_watched()) {
    prober_.reset();
    await_check();
    return;
  }
  const base::SteadyTime now = context_.loop.now();
  const bool may_fall = !is_well && health_->outlasts(now, backend::diversion_delay(options_));
  switch (watch_.on_checked(is_well, now, may_fall)) {
    case WatchChange::None:
      break;
    case WatchChange::Fallen:
      mark_down();
      context_.log.write(base::LogLevel::Warning, "pool", "backend does not answer",
                         {{"pool", options_.name},
                          {"backend", server_.label},
                          {"reason", failed_check_reason(prober_.get())}});
      if (has_fallen()) {
        eject();
        return;
      }
      if (options_.diversion.is_on()) {
        context_.publish_soon();
      }
      break;
    case WatchChange::Ready:
      if (must_flush()) {
        awaits_flush_ = true;
        flush();
        return;
      }
      replay_deletes();
      return;
  }
  await_check();
}

/// A busy proxy ejects a server that refuses connections after `restart_wait`, and a silent one
/// after several timeouts. One late check thus casts no doubt.
void ServerKeeper::follow_doubt(bool is_well) {
  constexpr std::uint32_t kLateChecksMax = 1;
  if (!options_.diversion.is_on()) {
    return;
  }
  const base::SteadyTime now = context_.loop.now();
  const bool has_failed = failed_checks_ != 0;
  failed_checks_ = is_well ? 0 : failed_checks_ + 1;
  if (!is_well) {
    const bool is_refused =
        prober_ == nullptr || prober_->is_unreachable() || !prober_->refusal().empty();
    is_suspect_ = is_suspect_ || is_refused || failed_checks_ > kLateChecksMax;
  }
  // A server that has never answered may just be starting, but then it refuses connections.
  const bool is_late = !is_well && prober_ != nullptr && prober_->error() &&
                       prober_->error()->code() == base::ErrorCode::TimedOut;
  const bool was_doubted = is_doubted_;
  const bool is_long = was_doubted || (is_suspect_ && (health_->has_answered() || is_late) &&
                                       pool::may_be_diverted(options_, now - passed_at_));
  is_doubted_ = is_long && !is_well;
  if (is_long && (is_well || !was_doubted)) {
    doubt();
  }
  if (!is_well) {
    return;
  }
  // The workers may be failing although the checks pass, so their outage gets time to count.
  health_->end_outage(has_failed ? base::SteadyTime::max() : now - options_.restart_wait);
  is_suspect_ = false;
  passed_at_ = now;
  if (now >= doubted_until() && !is_taken_out()) {
    well_at_ = now;
  }
}

void ServerKeeper::doubt() {
  if (!is_doubted_) {
    const base::SteadyTime now = context_.loop.now();
    doubted_until_ = now + pool::settle_time(options_, now - well_at_);
  }
  context_.publish_soon();
}

/// A doubted server keeps its keys while requests may wait for it.
bool ServerKeeper::is_failing() const {
  return watch_.state() != backend::ServerWatch::State::In ||
         (is_doubted_ && (options_.restart_wait.count() == 0 || !health_->has_answered()));
}

base::SteadyTime ServerKeeper::doubted_until() const {
  return is_failing() || is_doubted_ ? base::SteadyTime::max() : doubted_until_;
}

/// Where keys are diverted under the rules, the log has them all, or asks for a flush itself. Where
/// they are diverted without the rules, any write may have gone elsewhere.
bool ServerKeeper::must_flush() const {
  return options_.on_return == backend::OnReturn::Flush && !options_.diversion.by_ejection &&
         (health_->has_missed_write() || backend::diverts_keys(options_));
}

void ServerKeeper::note_contact(bool is_well) {
  if (is_well && !health_->has_answered()) {
    if (health_->is_silent()) {
      report(base::LogLevel::Notice, "backend has answered for the first time");
    }
    backend::returns_by_itself(options_) && !is_watched() ? health_->on_probed()
                                                          : health_->on_reply();
  } else if (!is_well && address_.is_set() && health_->on_unanswered_check()) {
    if (!health_->is_down()) {
      outage_.since = base::WallTime::clock::now();
    }
    context_.log.write(
        base::LogLevel::Warning, "pool",
        "backend has never answered; check its address, and that it is running",
        {{"pool", options_.name}, {"backend", server_.label}, {"reason", outage_.reason}});
  }
}

void ServerKeeper::flush_before_use() {
  debt_ = Debt::FirstAttempt;
  flusher_.reset();  // A flush that is under way may have run already.
  if (is_started_) {
    pay_debt();
  }
}

void ServerKeeper::pay_debt() {
  if (owes_flush()) {
    flush();
  }
}

/// Empties a server whose items may be stale.
void ServerKeeper::flush() {
  KVF_CHECK(backend::holds_cache(options_));
  if (!address_.is_set() || (flusher_ != nullptr && flusher_->is_asking())) {
    return;
  }
  flusher_ = std::make_unique<backend::Probe>(
      context_.loop, delays_snapshot() ? options_.check_timeout : backend::kFlushTimeout,
      [this, run = health_->refused_run()](bool is_done) { on_flushed(is_done, run); },
      backend::flush_question(options_, server_));
  flusher_->start(address_, backend::tls_of(options_, server_, tls_), server_.host);
}

void ServerKeeper::on_flushed(bool is_done, std::uint64_t run) {
  const std::string refusal = backend::reply_word(flusher_->refusal());
  flusher_.reset();
  const bool is_retry = debt_ == Debt::Retry;
  if (owes_flush() && (is_done || !is_retry)) {
    debt_ = is_done ? Debt::None : Debt::Retry;
    context_.publish_soon();
  }
  if (owes_flush()) {
    context_.loop.timers().arm(debt_timer_, context_.loop.now() + kReturnCheckInterval);
  }
  if (is_done && run != 0) {
    health_->admit_run(run);
    report(base::LogLevel::Notice, "backend has restarted, and was flushed");
  }
  if (!is_done && !is_retry) {
    outage_.reason = "it could not be flushed";
    context_.log.write(base::LogLevel::Warning, "pool",
                       "backend could not be flushed, and gets no requests until it is",
                       {{"pool", options_.name},
                        {"backend", server_.label},
                        {"reply", refusal.empty() ? "none" : refusal}});
  }
  if (!std::exchange(awaits_flush_, false)) {
    return;
  }
  if (is_done) {
    health_->set_missed_write(false);
    replay_deletes();
  } else {
    await_check();
  }
}

base::Result<void> ServerKeeper::open_logs(const std::string& shard) {
  if (!options_.delete_log.is_on()) {
    return {};
  }
  auto logs = context_.delete_logs->open(options_, server_, shard);
  if (!logs) {
    return base::Error(logs.error().code(), "delete_log: " + logs.error().text());
  }
  if (deletes_ != nullptr && deletes_->log() == logs->missed) {
    return {};
  }
  if (options_.diversion.is_on() && logs->missed->is_pending()) {
    // An earlier process has diverted its keys, or the shard has a new primary.
    const base::SteadyTime now = context_.loop.now();
    doubted_until_ = now + pool::settle_time(options_, now - well_at_);
    is_doubted_ = is_doubted_ || !health_->has_answered();
  }
  deletes_ = std::make_unique<DeleteKeeper>(
      DeleteKeeper::Setup{context_, options_, server_,
                          DeleteKeeper::FindEndpoint::to<&ServerKeeper::replay_endpoint>(this),
                          DeleteKeeper::OnReplayed::to<&ServerKeeper::on_replayed>(this)},
      std::move(logs).value());
  if (is_started_) {
    deletes_->start();
  }
  return {};
}

void ServerKeeper::succeed(const ServerKeeper& other) {
  if (deletes_ != nullptr && other.deletes_ != nullptr) {
    deletes_->succeed(*other.deletes_);
  }
}

void ServerKeeper::close_logs() {
  deletes_.reset();
  if (std::exchange(awaits_replay_, false)) {
    await_check();
  }
}

pool::PoolSnapshot::Leftovers ServerKeeper::leftovers() const {
  return deletes_ == nullptr ? pool::PoolSnapshot::Leftovers() : deletes_->leftovers();
}

std::shared_ptr<backend::DeleteLog> ServerKeeper::delete_log() const {
  return deletes_ == nullptr ? nullptr : deletes_->log();
}

/// Brings the server back only after its missed deletes are replayed. Until then its keys stay
/// elsewhere, because the workers would refuse its requests.
void ServerKeeper::replay_deletes() {
  awaits_replay_ = deletes_ != nullptr && deletes_->start_over();
  if (!awaits_replay_) {
    bring_back();
  }
}

std::optional<backend::Endpoint> ServerKeeper::replay_endpoint() const {
  if (!address_.is_set() || is_taken_out() || (has_fallen() && !awaits_replay_)) {
    return std::nullopt;
  }
  return backend::Endpoint{.address = address_,
                           .tls = backend::tls_of(options_, server_, tls_),
                           .host = server_.host,
                           .greeting = backend::greeting_of(options_, server_),
                           .protocol = options_.protocol};
}

void ServerKeeper::on_replayed(const base::Result<void>& outcome) {
  const bool was_awaited = std::exchange(awaits_replay_, false);
  if (outcome && options_.diversion.by_failover &&
      deletes_->leftovers().in_stand_ins->is_pending()) {
    doubt();  // A route has diverted keys, perhaps without any check failing.
  }
  if (outcome && was_awaited) {
    bring_back();
  } else if (outcome && !has_fallen()) {
    backend::returns_by_itself(options_) ? health_->on_probed() : health_->on_reply();
    // This ends the workers' backoff, during which their deletes would fail.
    context_.publish_soon();
  } else if (!outcome) {
    outage_.reason = "its missed deletes cannot be replayed: " + outcome.error().text();
    if (dns_ != nullptr) {
      dns_->refresh();
      search_addresses();
    }
    // The workers send the server no reads, so they may never see it fail.
    if (was_awaited) {
      await_check();
    } else if (health_->on_failure(context_.loop.now(), backend::diversion_delay(options_))) {
      on_down();
    }
  }
}

void ServerKeeper::bring_back() {
  watch_.on_returned(context_.loop.now());
  health_->on_probed();
  report(base::LogLevel::Notice, "backend is back");
  await_check();
  options_.diversion.is_on() ? doubt() : context_.publish_soon();
}

void ServerKeeper::report(base::LogLevel level, std::string_view what) const {
  context_.log.write(level, "pool", what, {{"pool", options_.name}, {"backend", server_.label}});
}

}  // namespace kvferry::runtime
