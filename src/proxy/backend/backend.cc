#include "proxy/backend/backend.h"

#include <algorithm>
#include <utility>

#include "core/net/tls_context.h"
#include "proxy/backend/deletes/delete_log.h"
#include "proxy/backend/deletes/failed_writes.h"
#include "proxy/backend/redirect.h"
#include "proxy/backend/server_credentials.h"

namespace kvferry::backend {

using call::Call;
using call::Flow;

namespace {

/// The owner of a Redis backend chooses its greeting, which differs from lane to lane.
Backend::Setup with_memcached_login(Backend::Setup setup) {
  if (setup.options->protocol == Protocol::Memcached) {
    setup.greeting = greeting_of(*setup.options, setup.server);
  }
  return setup;
}

}  // namespace

Backend::Backend(Setup setup, net::Loop& loop, PoolEvents& events, std::uint64_t random_seed)
    : setup_(with_memcached_login(std::move(setup))),
      loop_(loop),
      events_(events),
      stats_(setup_.stats != nullptr ? setup_.stats : std::make_shared<BackendStats>()),
      answerer_(events.answerer_of(setup_.server)),
      wait_timer_(net::Timer::Callback::to<&Backend::on_wait_timer>(this)),
      reap_task_(net::Task::Callback::to<&Backend::reap>(this)),
      random_state_(random_seed | 1) {
  renumber_links();
}

Backend::~Backend() {
  KVF_CHECK(waiting_.empty());
}

std::uint32_t Backend::now_ms() const {
  return static_cast<std::uint32_t>(
      std::chrono::duration_cast<base::Millis>(loop_.now().time_since_epoch()).count());
}

Link& Backend::link_for(const Call& call) {
  for (const auto& link : aside_) {
    if (link->has_client(call.origin.client)) {
      return *link;
    }
  }
  return usual_link(call.origin.client);
}

Link* Backend::admit(const Call& call, Failure& why) {
  // The first test saves most pools a call for each request.
  if (setup_.delete_log != nullptr && is_withheld() && !passes_withheld(call)) [[unlikely]] {
    why = kWithheld;
    return nullptr;
  }
  Link& link = link_for(call);
  if (const auto refusal = link.admit()) {
    // A backend that an operator has disabled has no address either, but is reported as down.
    const bool is_out =
        *refusal == FailureKind::Unresolved && setup_.health->order() != BackendHealth::Order::None;
    why = is_out ? Failure{.kind = FailureKind::Down} : link.explain(*refusal);
    return nullptr;
  }
  return &link;
}

void Backend::forward(Call& call, std::string_view bytes) {
  call.answerer = answerer_;
  Failure why;
  Link* link = admit(call, why);
  if (link == nullptr) {
    refuse(call, why, bytes);
    return;
  }
  stats_->bytes_sent.add(bytes.size());
  link->screen(bytes);
  link->write(bytes);
  link->commit(call);
}

void Backend::refuse(Call& call, const Failure& failure) {
  stats_->failures[static_cast<std::size_t>(failure.kind)].add(1);
  call::fail(call, failure_line(failure), failure.summary());
}

void Backend::refuse(Call& call, const Failure& failure, std::string_view request) {
  if (notes_failed_requests()) {
    on_request_failed(call, request, failure);
  }
  refuse(call, failure);
}

bool Backend::notes_failed_requests() const {
  return FailedWrites::are_wanted(options());
}

/// A write that the pending log has kept back is not logged, or the replay could never end.
void Backend::on_request_failed(const Call& call, std::string_view request,
                                const Failure& failure) {
  if (failure.detail != kWithheld.detail) {
    FailedWrites(options(), setup_.health, setup_.delete_log,
                 KeyUses::of_sent(options().protocol, call, request, setup_.database))
        .note(failure.summary());
  }
}

std::string Backend::failure_line(const Failure& failure) const {
  return backend::failure_line(options(), setup_.server.label, failure);
}

Link* Backend::free_upload_link() {
  for (const auto& link : uploads_) {
    if (link->is_empty() && !link->is_retired()) {
      return link.get();
    }
  }
  if (uploads_.size() < options().bulk_lanes) {
    uploads_.push_back(std::make_unique<Link>(*this, loop_, Link::Use::Exclusive));
    return uploads_.back().get();
  }
  return nullptr;
}

void Backend::start_upload(Call& call, std::string_view line) {
  call.answerer = answerer_;
  if (notes_failed_requests() && (!is_withheld() || passes_withheld(call))) {
    // An exclusive link does not keep the request.
    FailedWrites(options(), setup_.health, setup_.delete_log,
                 KeyUses::of_sent(options().protocol, call, line, setup_.database))
        .watch(call);
  }
  Link* link = waiting_.empty() ? free_upload_link() : nullptr;
  if (link != nullptr) {
    if (admit_upload(*link, call)) {
      begin_upload(*link, call, line);
    }
    return;
  }
  call.stash.append(loop_.blocks(), line);
  call.sent_at_ms = now_ms();
  call.body_sink = this;
  call.body_waits = true;
  waiting_.push_back(call);
  if (!wait_timer_.is_armed()) {
    arm_wait_timer();
  }
}

bool Backend::admit_upload(Link& link, Call& call) {
  if (is_withheld() && !passes_withheld(call)) {
    call.body_sink = nullptr;
    refuse(call, kWithheld);
    return false;
  }
  if (const auto refusal = link.admit()) {
    call.body_sink = nullptr;
    refuse(call, link.explain(*refusal));
    return false;
  }
  return true;
}

void Backend::begin_upload(Link& link, Call& call, std::string_view line) {
  stats_->bytes_sent.add(line.size());
  link.write(line);
  link.commit_upload(call);
}

void Backend::start_waiting_uploads() {
  while (!waiting_.empty()) {
    Link* link = free_upload_link();
    if (link == nullptr) {
      return;
    }
    Call& call = *waiting_.pop_front();
    base::ByteChain head = std::exchange(call.stash, base::ByteChain{});
    call.body_waits = false;
    if (admit_upload(*link, call)) {
      // The head may span several blocks if the request has many arguments.
      while (head.size() > head.front().size()) {
        stats_->bytes_sent.add(head.front().size());
        link->write(head.front());
        head.consume(head.front().size());
      }
      begin_upload(*link, call, head.front());
      call.body_source->resume_body(call);
    }
  }
  wait_timer_.cancel();
}

base::Millis Backend::upload_silence_max() const {
  return std::clamp(upload_wait_max() / 2, base::Millis(1), kUploadSilenceMax);
}

/// The timer fires when the first waiting request expires, and before that to look for silent
/// clients.
void Backend::arm_wait_timer() {
  constexpr int kLooksPerSilence = 4;
  const base::Millis waited(static_cast<std::int32_t>(now_ms() - waiting_.front()->sent_at_ms));
  const base::Millis delay =
      std::min(upload_wait_max() - waited, upload_silence_max() / kLooksPerSilence);
  loop_.timers().arm(wait_timer_, loop_.now() + std::max(delay, base::Millis(1)));
}

void Backend::on_wait_timer() {
  // Failing a call may start another one, which may add a link, so this loop uses indices.
  for (std::size_t i = 0; i < uploads_.size() && !waiting_.empty(); ++i) {
    if (uploads_[i]->abandon_stalled_upload(upload_silence_max())) {
      start_waiting_uploads();
    }
  }
  const auto limit = static_cast<std::int32_t>(upload_wait_max().count());
  while (!waiting_.empty()) {
    const auto waited = static_cast<std::int32_t>(now_ms() - waiting_.front()->sent_at_ms);
    if (waited < limit) {
      arm_wait_timer();
      return;
    }
    Call& call = *waiting_.pop_front();
    call.stash.clear();
    call.body_sink = nullptr;
    call.body_waits = false;
    refuse(call, Failure{.kind = FailureKind::Overload, .is_backend_behind = true});
  }
}

Flow Backend::on_body(Call& /*call*/, std::string_view /*bytes*/, bool /*is_last*/) {
  KVF_CHECK(false);  // The client must not send a body while body_waits is set.
  return Flow::Pause;
}

void Backend::on_body_lost(Call& call) {
  CallFifo kept;
  while (Call* waiting = waiting_.pop_front()) {
    if (waiting != &call) {
      kept.push_back(*waiting);
    }
  }
  waiting_ = kept;
  call.stash.clear();
  call.body_sink = nullptr;
  refuse(call, Failure{.kind = FailureKind::Draining, .error = 0, .may_have_run = false});
}

bool Backend::has_moved(const Setup& before, const Setup& now) {
  // Reloaded certificate files apply only to new connections. Other changes replace the open ones
  // too.
  const bool speaks_otherwise =
      (now.tls == nullptr) != (before.tls == nullptr) ||
      (now.tls != nullptr && now.tls->options() != before.tls->options()) ||
      now.greeting != before.greeting;
  return (!(now.address == before.address) && before.address.is_set()) || speaks_otherwise;
}

void Backend::configure(Setup setup) {
  setup = with_memcached_login(std::move(setup));
  const bool is_elsewhere = has_moved(setup_, setup);
  setup_ = std::move(setup);
  answerer_ = events_.answerer_of(setup_.server);
  if (is_elsewhere) {
    for (auto& link : links_) {
      set_aside(link);
    }
    for (auto& link : uploads_) {
      link->retire();
    }
  }
  if (setup_.health->order() == BackendHealth::Order::Out) {
    for (Links* links : {&aside_, &uploads_}) {
      for (auto& link : *links) {
        link->shut(FailureKind::Draining);
      }
    }
  }
  if (links_.size() != options().server_connections) {
    renumber_links();
  }
  for (Links* links : {&links_, &uploads_, &aside_}) {
    for (auto& link : *links) {
      if (!setup_.address.is_set() && !link->is_empty() && link->phase() == Link::Phase::Down) {
        link->shut(FailureKind::Draining);  // Its calls would wait for ever.
      }
      link->follow_options();
      if (!setup_.health->is_down()) {
        // A new address or a passed health check lets the next call connect at once.
        link->clear_backoff();
      }
    }
  }
}

/// Applies a new `server_connections`, which changes the link that each client uses. Links with
/// calls are set aside, and their clients stay on them until those calls are answered. They may
/// still have to connect, so they retire only when empty.
void Backend::renumber_links() {
  Links before = std::exchange(links_, {});
  for (auto& link : before) {
    const bool stays = link->is_empty() && links_.size() < options().server_connections;
    (stays ? links_ : aside_).push_back(std::move(link));
  }
  while (links_.size() < options().server_connections) {
    links_.push_back(std::make_unique<Link>(*this, loop_, Link::Use::Shared));
  }
  if (!aside_.empty()) {
    retire_empty_aside();
    loop_.defer(reap_task_);
  }
}

void Backend::retire_empty_aside() {
  for (auto& link : aside_) {
    if (link->is_empty()) {
      link->retire();
    }
  }
}

void Backend::preconnect() {
  for (auto& link : links_) {
    link->preconnect();
  }
}

void Backend::set_aside(std::unique_ptr<Link>& link) {
  aside_.push_back(std::move(link));
  link = std::make_unique<Link>(*this, loop_, Link::Use::Shared);
  link->adopt_unsent(*aside_.back());
  aside_.back()->retire();
  loop_.defer(reap_task_);
}

void Backend::retire() {
  is_retired_ = true;
  for (auto& link : links_) {
    link->retire();
  }
  for (auto& link : uploads_) {
    link->retire();
  }
}

void Backend::refuse_waiting_uploads() {
  while (Call* call = waiting_.pop_front()) {
    call->stash.clear();
    call->body_sink = nullptr;
    refuse(*call, Failure{.kind = FailureKind::Draining, .error = 0, .may_have_run = false});
  }
}

void Backend::stop_sending() {
  refuse_waiting_uploads();
  std::vector<Link*> stopped;
  for_each_link([&](Link& link) { stopped.push_back(&link); });
  for (auto& link : links_) {
    aside_.push_back(std::exchange(link, std::make_unique<Link>(*this, loop_, Link::Use::Shared)));
  }
  for (Link* const link : stopped) {
    link->stop_sending();
  }
  loop_.defer(reap_task_);
}

void Backend::shut() {
  refuse_waiting_uploads();
  for (Links* links : {&links_, &uploads_, &aside_}) {
    for (auto& link : *links) {
      link->retire();
      link->shut(FailureKind::Draining);
    }
  }
}

bool Backend::is_drained() const {
  const auto is_empty = [](const std::unique_ptr<Link>& link) { return link->is_empty(); };
  return waiting_.empty() && std::all_of(links_.begin(), links_.end(), is_empty) &&
         std::all_of(uploads_.begin(), uploads_.end(), is_empty) &&
         std::all_of(aside_.begin(), aside_.end(), is_empty);
}

void Backend::rest() {
  for (const Links* links : {&links_, &uploads_}) {
    for (const auto& link : *links) {
      link->rest();
    }
  }
}

/// Updates the circuit breaker once a second. A backend that answers few calls in time gets fewer.
void Backend::watch_failures() {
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
  if (!was_closed || !breaker_.is_closed()) {
    stats_->is_spared.set(breaker_.is_closed() ? 0 : 1);
    for (const auto& link : links_) {
      link->spare(!breaker_.is_closed());
    }
  }
}

void Backend::run_maintenance() {
  watch_failures();
  stats_->set_queues(queues());
  for (const auto& link : links_) {
    link->run_maintenance();
  }
}

QueueSample Backend::queues() const {
  QueueSample sample;
  for (const Links* links : {&links_, &uploads_, &aside_}) {
    for (const auto& link : *links) {
      sample += link->queues();
    }
  }
  return sample;
}

Backend::Load Backend::load() const {
  Load load;
  for (const Links* links : {&links_, &uploads_, &aside_}) {
    for (const auto& link : *links) {
      load.links += link->phase() == Link::Phase::Up ? 1 : 0;
      load.inflight += link->inflight();
    }
  }
  return load;
}

void Backend::on_link_proven(Link& /*link*/) {
  if (returns_by_itself(options())) {
    setup_.health->on_probed();  // A reply proves its health, so it needs no probe.
  } else {
    setup_.health->on_reply();
  }
}

bool Backend::wants_reconnect() const {
  // An ejected backend gets no new connections until it has passed a health check.
  return setup_.address.is_set() && (returns_by_itself(options()) || !setup_.health->is_down());
}

bool Backend::awaits_return() const {
  return loop_.now() < awaited_until_ && wants_reconnect();
}

bool Backend::may_repeat() {
  return retry_budget_.try_spend(stats_->requests.get(), options().retry_budget,
                                 options().max_inflight);
}

void Backend::on_link_lost(Link& /*link*/) {
  awaited_until_ = loop_.now() + options().restart_wait;
  events_.on_connection_lost(options(), setup_.server);
}

bool Backend::is_withheld() const {
  return setup_.delete_log != nullptr && setup_.delete_log->is_pending();
}

bool Backend::secure(net::Stream& stream) {
  return setup_.tls == nullptr || stream.start_tls(setup_.tls, setup_.server.host);
}

void Backend::on_link_failed(Link& /*link*/, const Failure& failure) {
  events_.on_backend_failure(options(), setup_.server, failure);
  if (speaks_against_server(options(), failure) && setup_.health->on_failure()) {
    events_.on_backend_down(options(), setup_.server);
  }
}

void Backend::on_error_reply(Call& call, std::string_view error) {
  if (setup_.redirects != nullptr && parse_redirect(error).kind != Redirect::Kind::None) {
    setup_.redirects->on_redirect(*this, call, error);
  }
}

void Backend::on_link_stalled(Link& link) {
  const auto place = std::find_if(links_.begin(), links_.end(),
                                  [&](const auto& owned) { return owned.get() == &link; });
  if (place == links_.end()) {
    return;  // The link is exclusive, so it blocks no other client, or is already set aside.
  }
  stats_->stalls.add(1);
  set_aside(*place);
}

void Backend::ask_again(Call& call, std::string_view request) {
  Link& link = usual_link(call.origin.client);
  if (const auto refusal = link.admit()) {
    Failure failure = link.explain(*refusal);
    failure.may_have_run = true;
    refuse(call, failure);
    return;
  }
  stats_->bytes_sent.add(request.size());
  link.write(request);
  link.commit(call);
}

void Backend::on_link_empty(Link& link) {
  if (link.is_retired() || link.use() == Link::Use::Exclusive || !aside_.empty()) {
    loop_.defer(reap_task_);
  }
}

void Backend::reap() {
  const auto is_gone = [](const std::unique_ptr<Link>& link) {
    return link->is_retired() && link->is_empty();
  };
  retire_empty_aside();
  std::erase_if(aside_, is_gone);
  std::erase_if(uploads_, is_gone);
  start_waiting_uploads();
  std::size_t idle = 0;
  std::erase_if(uploads_, [&](const std::unique_ptr<Link>& link) {
    return link->is_empty() && ++idle > kUploadLinksIdleMax;
  });
}

}  // namespace kvferry::backend
