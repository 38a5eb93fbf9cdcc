#include "proxy/backend/server_state.h"

#include <utility>

#include "proxy/backend/deletes/delete_log.h"
#include "proxy/backend/deletes/failed_writes.h"
#include "proxy/backend/server_credentials.h"

namespace kvferry::backend {

using call::Call;

namespace {

/// The owner of a Redis backend chooses its greeting, which differs from lane to lane.
ServerState::Setup with_memcached_login(ServerState::Setup setup) {
  if (setup.options->protocol == Protocol::Memcached) {
    setup.greeting = greeting_of(*setup.options, setup.server);
  }
  return setup;
}

}  // namespace

ServerState::ServerState(Setup setup, net::Loop& loop, PoolEvents& events,
                         std::uint64_t random_seed)
    : setup_(with_memcached_login(std::move(setup))),
      loop_(loop),
      stats_(setup_.stats != nullptr ? setup_.stats : std::make_shared<BackendStats>()),
      answerer_(events.answerer_of(setup_.server)),
      events_(events),
      random_state_(random_seed | 1) {}

ServerState::Setup ServerState::replace_setup(Setup setup) {
  Setup before = std::exchange(setup_, with_memcached_login(std::move(setup)));
  answerer_ = events_.answerer_of(setup_.server);
  return before;
}

void ServerState::refuse(Call& call, const Failure& failure) {
  stats_->failures[static_cast<std::size_t>(failure.kind)].add(1);
  call::fail(call, failure_line(failure), failure.summary());
}

void ServerState::refuse(Call& call, const Failure& failure, std::string_view request) {
  if (notes_failed_requests()) {
    on_request_failed(call, request, failure);
  }
  refuse(call, failure);
}

bool ServerState::notes_failed_requests() const {
  return FailedWrites::are_wanted(options());
}

/// A write that the pending log has kept back is not logged, or the replay could never end.
void ServerState::on_request_failed(const Call& call, std::string_view request,
                                    const Failure& failure) {
  if (failure.detail != kWithheld.detail) {
    FailedWrites(options(), setup_.health, setup_.delete_log,
                 KeyUses::of_sent(options().protocol, call, request, setup_.database))
        .note(failure.summary());
  }
}

std::string ServerState::failure_line(const Failure& failure) const {
  return backend::failure_line(options(), setup_.server.label, failure);
}

void ServerState::on_link_proven() {
  if (returns_by_itself(options())) {
    setup_.health->on_probed();  // A reply proves its health, so it needs no probe.
  } else {
    setup_.health->on_reply();
  }
}

bool ServerState::wants_reconnect() const {
  // An ejected backend gets no new connections until it has passed a health check.
  return setup_.address.is_set() && (returns_by_itself(options()) || !setup_.health->is_down());
}

bool ServerState::awaits_return() const {
  const BackendHealth& health = *setup_.health;
  if (options().diversion.is_on() && health.is_down()) {
    return false;
  }
  // A failover need not wait for a server that has never answered.
  const bool is_awaited =
      health.is_awaited() && (health.has_answered() || options().diversion.by_ejection);
  return (is_awaited || loop_.now() < awaited_until_) && wants_reconnect();
}

bool ServerState::admits_run(std::string_view info) {
  const std::uint64_t run = run_of(info);
  return run == 0 || setup_.health->admits_run(run);
}

bool ServerState::may_repeat() {
  return retry_budget_.try_spend(stats_->requests.get(), options().retry_budget,
                                 options().max_inflight);
}

void ServerState::on_link_lost() {
  awaited_until_ = loop_.now() + options().restart_wait;
  events_.on_connection_lost(options(), setup_.server);
}

bool ServerState::is_withheld() const {
  return setup_.delete_log != nullptr && setup_.delete_log->is_pending();
}

void ServerState::on_link_failed(const Failure& failure) {
  events_.on_backend_failure(options(), setup_.server, failure);
  if (speaks_against_server(options(), failure) &&
      setup_.health->on_failure(loop_.now(), diversion_delay(options()))) {
    events_.on_backend_down(options(), setup_.server);
  }
}

/// A backend that answers few calls in time gets fewer.
std::optional<bool> ServerState::update_breaker() {
  const bool was_closed = breaker_.is_closed();
  if (options().has_breaker) {
    const auto count = [this](FailureKind kind) {
      return stats_->failures[static_cast<std::size_t>(kind)].get();
    };
    breaker_.tick(stats_->requests.get(),
                  count(FailureKind::Timeout) + count(FailureKind::BadReply));
  } else if (!was_closed) {
    breaker_ = Breaker();
  }
  if (was_closed && breaker_.is_closed()) {
    return std::nullopt;
  }
  stats_->is_spared.set(breaker_.is_closed() ? 0 : 1);
  return !breaker_.is_closed();
}

}  // namespace kvferry::backend
