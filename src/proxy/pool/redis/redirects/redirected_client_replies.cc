// RedirectedClient: the replies to tracked calls, and the ways in which those calls end.
#include <string>
#include <utility>

#include "core/base/check.h"
#include "proxy/backend/redirect.h"
#include "proxy/pool/redis/redirects/redirect_policy.h"
#include "proxy/pool/redis/redirects/redirected_client.h"
#include "proxy/pool/redis/redirects/redirector.h"

namespace kvferry::pool {

using backend::Redirect;
using call::Call;
using call::Flow;
using call::ReplyPart;

namespace {

/// Whether `exec_error` proves that the transaction did not run. EXECABORT for NOPERM does not: if
/// MULTI was refused too, the commands have run.
bool proves_abort(std::string_view exec_error) {
  return exec_error.starts_with("-EXECABORT")
             ? exec_error.find("NOPERM") == std::string_view::npos
             : backend::parse_redirect(exec_error).kind != Redirect::Kind::None;
}

bool has_had_effect(const TrackedCall& tracked, const ReplyPart& last) {
  if (last.failure) {
    return last.failure.may_have_run && !tracked.request.is_read;
  }
  return tracked.is_script || !last.is_first ||
         backend::parse_redirect(last.bytes).kind == Redirect::Kind::None;
}

}  // namespace

Flow RedirectedClient::on_reply(Call& call, const ReplyPart& part) {
  TrackedCall& tracked = *by_call_.at(&call);
  const std::uint32_t left = std::exchange(tracked.replies_left, call.reply_count);
  if (tracked.state == TrackedCall::State::Probing) {
    if (part.is_last) {
      on_probed(tracked, part);
    }
    return Flow::Continue;
  }
  if (part.failure) {
    on_failed(tracked, part);
    return Flow::Continue;
  }
  if (part.is_first && memcache::is_error(part.code)) {
    note_error(tracked, left, part);
  }
  if (tracked.is_declined && part.is_last) {
    on_declined(tracked);
    return Flow::Continue;
  }
  if (tracked.is_declined || left > tracked.replies_unseen) {
    return Flow::Continue;
  }
  tracked.replies_unseen = call.reply_count;
  return pass_on(tracked, part, part.is_last || call.reply_count != left);
}

void RedirectedClient::note_error(TrackedCall& tracked, std::uint32_t replies_left,
                                  const ReplyPart& part) {
  const KeptRequest& request = tracked.request;
  if (tracked.is_asking && replies_left > request.reply_count) {
    tracked.is_asking_refused = true;
    return;
  }
  if (replies_left == request.exec_left) {
    tracked.is_aborted = proves_abort(part.bytes);
  }
  if (tracked.is_declined ||
      !(request.is_block() ? replies_left >= request.exec_left : part.is_last)) {
    return;
  }
  const bool lacks_script = tracked.is_script && (request.first_key || tracked.cut_at) &&
                            part.bytes.starts_with("-NOSCRIPT ") &&
                            !spelled_script(tracked).empty();
  if (lacks_script || is_followed(home_.options(), tracked, part.bytes)) {
    tracked.is_declined = true;
    tracked.error = part.bytes;
  }
}

void RedirectedClient::note_repeats(TrackedCall& tracked) {
  const std::uint8_t repeats = tracked.call->repeats;
  if (repeats != 0 && repeats != backend::kNeverAgain && !tracked.request.is_read) {
    tracked.may_have_run = true;
  }
}

void RedirectedClient::on_declined(TrackedCall& tracked) {
  const bool needs_proof = tracked.is_script && !tracked.is_replica_read &&
                           backend::parse_redirect(tracked.error).kind != Redirect::Kind::None;
  note_repeats(tracked);
  if (tracked.request.is_block() && !tracked.is_aborted) {
    note_run(tracked);
    fail(tracked, "the node declined a command outside the transaction", true);
  } else if (!needs_proof) {
    plan(tracked);
  } else if (tracked.request.is_known() && !home_.is_shut_) {
    tracked.state = TrackedCall::State::Unverified;
    wake();
  } else {
    end_unverified(tracked);
  }
}

void RedirectedClient::on_probed(TrackedCall& tracked, const ReplyPart& part) {
  if (part.failure) {
    verify_by_slot_map(tracked);
  } else if (part.is_first && is_followed(home_.options(), tracked, part.bytes)) {
    tracked.error = part.bytes;
    plan(tracked);
  } else {
    end_unverified(tracked);
  }
}

/// Decides about the redirect of a script whose node cannot be asked.
void RedirectedClient::verify_by_slot_map(TrackedCall& tracked) {
  const bool is_moved = backend::parse_redirect(tracked.error).kind == Redirect::Kind::Moved;
  if (is_moved && owner_of(tracked) != tracked.node) {
    plan(tracked);
  } else {
    end_unverified(tracked);
  }
}

void RedirectedClient::on_failed(TrackedCall& tracked, const ReplyPart& part) {
  const backend::PoolOptions& options = home_.options();
  const bool is_from_old_primary =
      tracked.cut_at && !part.is_broken && part.failure.kind != call::FailureKind::Timeout;
  const bool is_repeatable = tracked.request.is_read && options.retry_reads && options.retries != 0;
  if (is_from_old_primary && !home_.is_shut_ && tracked.request.is_known() &&
      (!part.failure.may_have_run || is_repeatable)) {
    tracked.destination = TrackedCall::Destination::Owner;
    tracked.error.clear();
    tracked.due_at = home_.now();
    start_waiting(tracked);
  } else if (is_from_old_primary && part.failure.kind == call::FailureKind::Draining) {
    if (has_had_effect(tracked, part)) {
      note_run(tracked);
    }
    fail(tracked,
         part.failure.may_have_run ? "the primary was replaced"
                                   : "the primary was replaced; the command did not run",
         part.failure.may_have_run);
  } else {
    pass_on(tracked, part, true);
  }
}

void RedirectedClient::plan(TrackedCall& tracked) {
  const Redirect redirect = backend::parse_redirect(tracked.error);
  home_.note_redirect(redirect, tracked);
  tracked.owner = owner_of(tracked);
  switch (home_.is_shut_ ? RetryVerdict::OutOfTime
                         : plan_retry(home_.options(), tracked, home_.now())) {
    case RetryVerdict::Resend:
      if (!redirect.names_node() && redirect.kind != Redirect::Kind::None) {
        home_.count(RedisEvent::TriedAgain);
      }
      start_waiting(tracked);
      return;
    case RetryVerdict::TooLarge:
      give_up(tracked, "the key has moved, and the request is too large to resend; it did not run");
      return;
    case RetryVerdict::TooManyRedirects:
      give_up(tracked, "gave up after " + std::to_string(kRedirectsMax) +
                           " redirects; the command did not run");
      return;
    case RetryVerdict::AskingRefused:
      give_up(tracked,
              "the key is migrating, and the user needs the permission +asking; "
              "the command did not run");
      return;
    case RetryVerdict::OutOfTime:
      give_up(tracked, "the pool was removed; the command did not run");
      return;
  }
}

void RedirectedClient::start_waiting(TrackedCall& tracked) {
  tracked.state = TrackedCall::State::Waiting;
  tracked.first_waited_at = tracked.first_waited_at.value_or(home_.now());
  on_landed();
}

void RedirectedClient::on_landed() {
  KVF_CHECK(in_flight_ != 0);
  if (--in_flight_ == 0) {
    wake();
  }
}

/// `is_end` marks the last part of one reply, which a sink takes even while it is paused.
Flow RedirectedClient::pass_on(TrackedCall& tracked, const ReplyPart& part, bool is_end) {
  Call& call = *tracked.call;
  ReplySpool& kept = tracked.spool;
  if (call.source != this) {
    kept.link = std::exchange(call.source, static_cast<call::ReplySource*>(this));
  }
  if (!is_end && (kept.is_sink_paused || kept.is_discarding || kept.is_cut)) {
    return spool(tracked, part.bytes);
  }
  ReplyPart passed = part;
  std::string bytes = std::exchange(kept.bytes, {});
  spooled_bytes_ -= bytes.size();
  unread_bytes_ += kept.is_sink_paused ? bytes.size() : 0;
  if (kept.is_cut && !part.is_broken) {
    passed = {.bytes = {},
              .code = memcache::ReplyCode::ServerError,
              .is_first = false,
              .is_last = part.is_last,
              .is_broken = true,
              .failure = call::outcome_unknown(call::FailureKind::Overload)};
  } else if (kept.is_discarding) {
    passed.bytes = {};
  } else if (!bytes.empty() && !part.is_broken) {
    passed.bytes = bytes.append(part.bytes);
  }
  if (part.is_last) {
    if (has_had_effect(tracked, part)) {
      note_run(tracked);
    }
    call.source = kept.link;
    return untrack(tracked).sink->on_reply(call, passed);
  }
  call.sink = tracked.sink;
  const Flow flow = call.sink->on_reply(call, passed);
  tracked.sink = std::exchange(call.sink, static_cast<call::ReplySink*>(this));
  kept.is_sink_paused = flow == Flow::Pause;
  return Flow::Continue;
}

Flow RedirectedClient::spool(TrackedCall& tracked, std::string_view bytes) {
  ReplySpool& kept = tracked.spool;
  if (kept.is_discarding || kept.is_cut) {
    return Flow::Continue;
  }
  kept.bytes += bytes;
  spooled_bytes_ += bytes.size();
  if (calls_.size() == 1) {
    // Only later requests can wait for this reply, so back-pressure cannot deadlock.
    kept.is_link_paused = true;
    return Flow::Pause;
  }
  if (spooled_bytes_ + unread_bytes_ > home_.options().redis.max_merge_bytes) {
    spooled_bytes_ -= std::exchange(kept.bytes, {}).size();
    kept.is_cut = true;
  }
  return Flow::Continue;
}

void RedirectedClient::on_blocked(Call& call) {
  TrackedCall& tracked = *by_call_.at(&call);
  tracked.sink->on_blocked(call);
}

/// The buffered bytes go to the sink with the next part, which always comes.
void RedirectedClient::resume(Call& call) {
  TrackedCall& tracked = *by_call_.at(&call);
  unread_bytes_ = 0;  // A session resumes a reply only when it has room.
  tracked.spool.is_sink_paused = false;
  resume_link(tracked);
}

void RedirectedClient::resume_link(TrackedCall& tracked) {
  if (std::exchange(tracked.spool.is_link_paused, false)) {
    tracked.spool.link->resume(*tracked.call);
  }
}

void RedirectedClient::discard(Call& call) {
  TrackedCall& tracked = *by_call_.at(&call);
  tracked.spool.is_discarding = true;
  tracked.spool.is_sink_paused = false;
  resume_link(tracked);
}

void RedirectedClient::give_up(TrackedCall& tracked, std::string_view reason) {
  home_.count(RedisEvent::RedirectFailed);
  if (tracked.may_have_run) {
    fail(tracked, "a repeated write could not follow a redirect", true);
  } else if (tracked.error.empty() || backend::parse_redirect(tracked.error).names_node()) {
    fail(tracked, reason, false);
  } else {
    answer_error(tracked, std::string(tracked.error), {});
  }
}

/// Ends a script whose node has not confirmed its error. The script has returned the error itself,
/// or the slot has changed since, so it may have run.
void RedirectedClient::end_unverified(TrackedCall& tracked) {
  note_run(tracked);
  if (backend::parse_redirect(tracked.error).names_node()) {
    home_.count(RedisEvent::RedirectFailed);
    fail(tracked, "a script ended with a redirect that its node did not confirm", true);
  } else {
    answer_error(tracked, std::string(tracked.error), {});
  }
}

void RedirectedClient::fail(TrackedCall& tracked, std::string_view reason, bool may_have_run) {
  const backend::Failure failure{
      .kind = call::FailureKind::Draining, .may_have_run = may_have_run, .detail = reason};
  answer_error(tracked,
               backend::failure_line(home_.options(), tracked.node->server().label, failure),
               failure.summary());
}

void RedirectedClient::answer_error(TrackedCall& tracked, const std::string& error,
                                    call::Failure failure) {
  Call& call = untrack(tracked);
  call.source = this;  // The call is on no link.
  call::fail(call, error, failure);
}

Call& RedirectedClient::untrack(TrackedCall& tracked) {
  Call& call = *tracked.call;
  call.sink = tracked.sink;
  spooled_bytes_ -= tracked.spool.bytes.size();
  if (tracked.is_in_flight()) {
    on_landed();
  }
  const Number number = tracked.number;
  by_call_.erase(&call);
  calls_.erase(number);
  if (calls_.empty()) {
    runs_.clear();
    unread_bytes_ = 0;
  }
  return call;
}

}  // namespace kvferry::pool
