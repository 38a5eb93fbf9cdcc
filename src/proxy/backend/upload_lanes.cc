#include "proxy/backend/upload_lanes.h"

#include <algorithm>
#include <utility>

#include "proxy/backend/deletes/failed_writes.h"

namespace kvferry::backend {

using call::Call;
using call::Flow;

Link* UploadLanes::free_link() {
  for (const auto& link : links_) {
    if (link->is_empty() && !link->is_retired()) {
      return link.get();
    }
  }
  if (links_.size() < server_.options().bulk_lanes) {
    links_.push_back(std::make_unique<Link>(server_, loop_, Link::Use::Exclusive));
    return links_.back().get();
  }
  return nullptr;
}

void UploadLanes::start(Call& call, std::string_view line) {
  call.answerer = server_.answerer();
  if (server_.notes_failed_requests() && (!server_.is_withheld() || passes_withheld(call))) {
    // An exclusive link does not keep the request.
    FailedWrites(server_.options(), server_.setup().health, server_.setup().delete_log,
                 KeyUses::of_sent(server_.options().protocol, call, line, server_.setup().database))
        .watch(call);
  }
  Link* link = waiting_.empty() ? free_link() : nullptr;
  if (link != nullptr) {
    if (admit(*link, call)) {
      begin(*link, call, line);
    }
    return;
  }
  call.stash.append(loop_.blocks(), line);
  call.sent_at_ms = now_ms(loop_);
  call.body_sink = this;
  call.body_waits = true;
  waiting_.push_back(call);
  if (!wait_timer_.is_armed()) {
    arm_wait_timer();
  }
}

bool UploadLanes::admit(Link& link, Call& call) {
  if (server_.is_withheld() && !passes_withheld(call)) {
    refuse(call, kWithheld);
    return false;
  }
  if (const auto refusal = link.admit()) {
    refuse(call, link.explain(*refusal));
    return false;
  }
  return true;
}

void UploadLanes::begin(Link& link, Call& call, std::string_view line) {
  server_.stats().bytes_sent.add(line.size());
  link.write(line);
  link.commit_upload(call);
}

void UploadLanes::start_waiting() {
  while (!waiting_.empty()) {
    Link* link = free_link();
    if (link == nullptr) {
      return;
    }
    Call& call = *waiting_.pop_front();
    base::ByteChain head = std::exchange(call.stash, base::ByteChain{});
    call.body_waits = false;
    if (admit(*link, call)) {
      // The head may span several blocks if the request has many arguments.
      while (head.size() > head.front().size()) {
        server_.stats().bytes_sent.add(head.front().size());
        link->write(head.front());
        head.consume(head.front().size());
      }
      begin(*link, call, head.front());
      call.body_source->resume_body(call);
    }
  }
  wait_timer_.cancel();
}

void UploadLanes::refuse_waiting() {
  while (Call* call = waiting_.pop_front()) {
    refuse(*call, Failure{.kind = FailureKind::Draining, .error = 0, .may_have_run = false});
  }
}

base::Millis UploadLanes::silence_max() const {
  return std::clamp(wait_max() / 2, base::Millis(1), kUploadSilenceMax);
}

/// The timer fires when the first waiting request expires, and before that to look for silent
/// clients.
void UploadLanes::arm_wait_timer() {
  constexpr int kLooksPerSilence = 4;
  const base::Millis waited = age_of(loop_, waiting_.front()->sent_at_ms);
  const base::Millis delay = std::min(wait_max() - waited, silence_max() / kLooksPerSilence);
  loop_.timers().arm(wait_timer_, loop_.now() + std::max(delay, base::Millis(1)));
}

void UploadLanes::on_wait_timer() {
  // Failing a call may start another one, which may add a link, so this loop uses indices.
  for (std::size_t i = 0; i < links_.size() && !waiting_.empty(); ++i) {
    if (links_[i]->abandon_stalled_upload(silence_max())) {
      start_waiting();
    }
  }
  while (!waiting_.empty()) {
    if (age_of(loop_, waiting_.front()->sent_at_ms) < wait_max()) {
      arm_wait_timer();
      return;
    }
    Call& call = *waiting_.pop_front();
    call.body_waits = false;
    refuse(call, Failure{.kind = FailureKind::Overload, .is_backend_behind = true});
  }
}

Flow UploadLanes::on_body(Call& /*call*/, std::string_view /*bytes*/, bool /*is_last*/) {
  KVF_CHECK(false);  // The client must not send a body while body_waits is set.
  return Flow::Pause;
}

void UploadLanes::on_body_lost(Call& call) {
  CallFifo kept;
  while (Call* waiting = waiting_.pop_front()) {
    if (waiting != &call) {
      kept.push_back(*waiting);
    }
  }
  waiting_ = kept;
  refuse(call, Failure{.kind = FailureKind::Draining, .error = 0, .may_have_run = false});
}

void UploadLanes::refuse(Call& call, const Failure& failure) {
  call.stash.clear();
  call.body_sink = nullptr;
  server_.refuse(call, failure);
}

void UploadLanes::reap() {
  std::erase_if(links_, [](const auto& link) { return link->is_retired() && link->is_empty(); });
  start_waiting();
  std::size_t idle = 0;
  std::erase_if(links_,
                [&](const auto& link) { return link->is_empty() && ++idle > kUploadLinksIdleMax; });
}

}  // namespace kvferry::backend
