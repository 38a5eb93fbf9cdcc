#include "proxy/backend/link/unanswered_requests.h"

#include <algorithm>
#include <sys/uio.h>
#include <utility>

#include "core/base/check.h"

namespace kvferry::backend {

call::Call* UnansweredRequests::next() {
  do {
    begin_ = call_ == nullptr ? link_.answered_to : call_->written_to;
    call_ = call_ == nullptr ? link_.calls.front() : call_->next_at_target;
  } while (call_ != nullptr && call_->sink == link_.stand_ins.get());
  return call_;
}

bool UnansweredRequests::is_paused() const {
  return call_ == link_.calls.front() && link_.flow == LinkState::Flow::Paused;
}

void UnansweredRequests::drop_answered(std::uint64_t unanswered_bytes) {
  const std::uint64_t begin = call_->written_to - unanswered_bytes;
  if (begin != begin_) {
    KVF_CHECK(call_ == link_.calls.front() && begin > begin_);
    link_.answered_to = begin_ = begin;
  }
}

void UnansweredRequests::split(call::Call& rest, std::uint64_t rest_bytes) {
  KVF_CHECK(call_->reply_count > 1 && rest_bytes < call_->written_to - begin_);
  rest.reply_count = std::exchange(call_->reply_count, 1) - 1;
  rest.written_to = std::exchange(call_->written_to, call_->written_to - rest_bytes);
  rest.source = &link_.source;
  rest.sent_at_ms = call_->sent_at_ms;
  rest.repeats = call_->repeats;
  if (call_->next_at_target == nullptr) {
    link_.calls.push_back(rest);
  } else {
    rest.next_at_target = std::exchange(call_->next_at_target, &rest);
  }
  ++link_.inflight;
  link_.stats.inflight.add(1);
}

void UnansweredRequests::add_runs(const base::ByteChain& chain) {
  std::vector<iovec> runs(1);
  while (chain.gather(runs.data(), runs.size()) == runs.size()) {
    runs.resize(runs.size() * 4);
  }
  runs.resize(chain.gather(runs.data(), runs.size()));
  runs_.reserve(runs_.size() + runs.size());
  for (const iovec& run : runs) {
    runs_.emplace_back(static_cast<const char*>(run.iov_base), run.iov_len);
  }
}

void UnansweredRequests::gather() {
  if (!link_.dialer.is_connected()) {
    runs_begin_ = link_.answered_to;
    add_runs(link_.held);
    return;
  }
  net::Stream& stream = link_.dialer.stream();
  const auto has_all = [&] {
    const std::size_t bytes =
        link_.kept.size() + sending_.size() + stream.output().size() + link_.held.size();
    return link_.kept_from + bytes == link_.written;
  };
  if (!has_all() && (link_.use == LinkState::Use::Shared || link_.host.keeps_uploads())) {
    // With io_uring a reply can arrive before its send completes. take_back() copies the bytes of
    // that send, and the output that it removes is put back.
    base::ByteChain unsent;
    stream.keep_sent(sending_);
    stream.take_back(unsent);
    stream.keep_sent(link_.kept);
    stream.output() = std::move(unsent);
  }
  if (has_all()) {
    runs_begin_ = link_.kept_from;
    add_runs(link_.kept);
    add_runs(sending_);
    add_runs(stream.output());
    add_runs(link_.held);
  }
}

std::string UnansweredRequests::copy() {
  if (call_ == link_.upload) {
    return {};
  }
  if (runs_.empty()) {
    gather();
  }
  // If the request's first bytes were dropped, this wraps around and skips every run.
  std::uint64_t skipped = begin_ - runs_begin_;
  const std::uint64_t size = call_->written_to - begin_;
  std::string bytes;
  for (std::string_view run : runs_) {
    const std::uint64_t skip = std::min<std::uint64_t>(skipped, run.size());
    skipped -= skip;
    run.remove_prefix(skip);
    bytes += run.substr(0, size - bytes.size());
    if (bytes.size() == size) {
      return bytes;
    }
  }
  return {};
}

}  // namespace kvferry::backend
