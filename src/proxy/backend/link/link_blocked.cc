// Link: what happens to the calls behind a reply that its client does not read.
//
// A server answers in order, so other clients would wait for that client. Their reads are resent at
// once on another connection, and the replies on this one are dropped. A session that has sent a
// write keeps all of its calls here, because the proxy cannot know when that write runs, and later
// requests must not overtake it.
//
// The next link may be blocked by another such client, so a read may move several times. The reads
// of a long pipeline move only `retries` times, because they may block the next link themselves,
// and the server must answer them again after each move.
#include <memory>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "proxy/backend/link/link.h"
#include "proxy/backend/link/sent_requests.h"

namespace kvferry::backend {

using call::Call;

namespace {

/// A session with at most this many calls on a link may move its reads more than `retries` times.
constexpr std::size_t kShortPipelineCalls = 64;
/// Even such a read moves at most this often.
constexpr std::uint32_t kMovesMax = 16;

}  // namespace

void Link::on_wake() {
  if (!state_.is_paused()) {
    return;
  }
  state_.host.on_link_stalled(*this);
  state_.dialer.wake_after(kStallNotice);
  replies_.stop_timing();
  if (is_blocking_others(*state_.calls.front())) {
    ask_elsewhere();
  }
  for (Call* call = state_.calls.front(); call != nullptr; call = call->next_at_target) {
    // Restart the timeout, because the client caused this delay, not the server.
    call->sent_at_ms = now_ms(state_.loop);
  }
  if (is_blocking_others(*state_.calls.front())) {
    state_.calls.front()->sink->on_blocked(*state_.calls.front());
  }
}

bool is_blocking_others(const Call& front) {
  for (const Call* call = front.next_at_target; call != nullptr; call = call->next_at_target) {
    if (call->origin.client != front.origin.client) {
      return true;
    }
  }
  return false;
}

void Link::ask_elsewhere() {
  const PoolOptions& options = state_.host.options();
  if (state_.use != Use::Shared || !options.retry_reads || options.retries == 0) {
    return;
  }
  const std::uint64_t answered = state_.answered_to - state_.kept_from;
  if (answered > state_.kept.size()) {
    // The kernel has not yet reported how much it has sent. The next stall notice tries again.
    return;
  }
  base::ByteChain copy;
  copy.append(state_.loop.blocks(), state_.kept);
  copy.consume(answered);
  const std::string bytes = take_all(copy);
  const SentRequests requests(options.protocol, state_.calls.front(), state_.answered_to, bytes);

  const std::uint64_t front_client = state_.calls.front()->origin.client;
  std::unordered_set<std::uint64_t> staying = {front_client};
  std::unordered_map<std::uint64_t, std::size_t> calls_of_client;
  std::size_t number = 0;
  for (const Call* call = state_.calls.front(); call != nullptr; call = call->next_at_target) {
    const bool is_short = ++calls_of_client[call->origin.client] <= kShortPipelineCalls;
    const bool may_move =
        call->repeats < options.retries || (is_short && call->repeats < kMovesMax);
    if (number++ >= requests.size() || requests.has_write(call->origin.client) || !may_move) {
      staying.insert(call->origin.client);
    }
  }

  std::vector<std::pair<Call*, std::string_view>> moving;
  CallFifo calls = std::exchange(state_.calls, CallFifo{});
  std::string_view rest = bytes;
  std::uint64_t begin = state_.answered_to;
  while (Call* call = calls.pop_front()) {
    const std::uint64_t size = call->written_to - std::exchange(begin, call->written_to);
    const std::string_view request = rest.substr(0, size);
    rest.remove_prefix(request.size());
    if (staying.contains(call->origin.client)) {
      state_.calls.push_back(*call);
      continue;
    }
    if (state_.stand_ins == nullptr) {
      state_.stand_ins = std::make_unique<StandIns>();
    }
    Call& stand_in = state_.stand_ins->add(*call);
    // The stand-in belongs to the blocking client, which stays on this link anyway.
    stand_in.origin.client = front_client;
    stand_in.repeats = kNeverAgain;
    state_.calls.push_back(stand_in);
    moving.emplace_back(call, request);
  }
  for (const auto& [call, request] : moving) {
    ++call->repeats;
    state_.stats.repeats.add(1);
    state_.host.ask_again(*call, request);
  }
}

}  // namespace kvferry::backend
