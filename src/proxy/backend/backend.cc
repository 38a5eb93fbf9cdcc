#include "proxy/backend/backend.h"

#include <algorithm>
#include <utility>

#include "core/net/tls_context.h"
#include "proxy/backend/deletes/key_uses.h"
#include "proxy/backend/redirect.h"

namespace kvferry::backend {

using call::Call;

Backend::Backend(Setup setup, net::Loop& loop, PoolEvents& events, std::uint64_t random_seed)
    : ServerState(std::move(setup), loop, events, random_seed),
      reap_task_(net::Task::Callback::to<&Backend::reap>(this)) {
  renumber_links();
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
  Link& link = link_for(call);
  // The first test saves most pools a call for each request.
  if (setup_.delete_log != nullptr && is_withheld() && !passes_withheld(call)) [[unlikely]] {
    // Where keys are diverted, calls wait in their order for a link that has yet to connect.
    const bool may_wait = options().diversion.is_on() && link.stage() <= Link::Stage::Connecting &&
                          (awaits_return() || !link.is_empty());
    if (!may_wait) {
      why = kWithheld;
      return nullptr;
    }
  }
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
  if (has_moved(replace_setup(std::move(setup)), setup_)) {
    for (auto& link : links_) {
      set_aside(link);
    }
    for (const auto& link : uploads_.links()) {
      link->retire();
    }
  }
  if (setup_.health->order() == BackendHealth::Order::Out) {
    for (const Links* links : std::initializer_list<const Links*>{&aside_, &uploads_.links()}) {
      for (const auto& link : *links) {
        link->shut(FailureKind::Draining);
      }
    }
  }
  if (links_.size() != options().server_connections) {
    renumber_links();
  }
  for (const Links* links :
       std::initializer_list<const Links*>{&links_, &uploads_.links(), &aside_}) {
    for (const auto& link : *links) {
      if (!setup_.address.is_set() && !link->is_empty() &&
          link->stage() < Link::Stage::Connecting) {
        link->shut(FailureKind::Draining);  // Its calls would wait for ever.
      }
      link->follow_options();
      if (!setup_.health->is_down()) {
        // A new address or a passed health check lets the next call connect at once.
        link->clear_backoff();
      }
    }
  }
  if (setup_.health->is_down()) {
    loop_.defer(reap_task_);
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
  for (auto& link : links_) {
    link->retire();
  }
  for (const auto& link : uploads_.links()) {
    link->retire();
  }
}

void Backend::stop_sending() {
  uploads_.refuse_waiting();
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
  uploads_.refuse_waiting();
  for (const Links* links :
       std::initializer_list<const Links*>{&links_, &uploads_.links(), &aside_}) {
    for (const auto& link : *links) {
      link->retire();
      link->shut(FailureKind::Draining);
    }
  }
}

bool Backend::is_drained() const {
  bool is_empty = !uploads_.has_waiting();
  for_each_link([&](const Link& link) { is_empty = is_empty && link.is_empty(); });
  return is_empty;
}

void Backend::rest() {
  for (const Links* links : std::initializer_list<const Links*>{&links_, &uploads_.links()}) {
    for (const auto& link : *links) {
      link->rest();
    }
  }
}

void Backend::run_maintenance() {
  if (const std::optional<bool> uses_breaker = update_breaker()) {
    for (const auto& link : links_) {
      link->set_uses_breaker(*uses_breaker);
    }
  }
  stats_->set_queues(queues());
  for (const auto& link : links_) {
    link->run_maintenance();
  }
}

QueueSample Backend::queues() const {
  QueueSample sample;
  for_each_link([&](const Link& link) { sample += link.queues(); });
  return sample;
}

Backend::Load Backend::load() const {
  Load load;
  for_each_link([&](const Link& link) {
    load.links += link.stage() == Link::Stage::Up ? 1 : 0;
    load.inflight += link.inflight();
  });
  return load;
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
  // Later requests for a diverted server's keys would overtake the calls that wait for it.
  for (const auto& link : links_) {
    if (options().diversion.is_on() && setup_.health->is_down() && !link->is_empty() &&
        link->stage() <= Link::Stage::Connecting) {
      link->shut(FailureKind::Down);
    }
  }
  retire_empty_aside();
  std::erase_if(aside_, [](const auto& link) { return link->is_retired() && link->is_empty(); });
  uploads_.reap();
}

}  // namespace kvferry::backend
