#include "core/net/stream.h"

#include <algorithm>
#include <array>
#include <sys/socket.h>

#include "core/net/loop.h"
#include "core/net/socket.h"
#include "core/net/tls_filter.h"

namespace kvferry::net {
namespace {

/// A fast reader could otherwise keep the loop from all other streams.
constexpr std::uint8_t kDirectSendsPerFlush = 3;
constexpr std::size_t kDirectRunsMax = 160;

}  // namespace

void StreamDeleter::operator()(Stream* stream) const noexcept {
  stream->loop_->release_stream(*stream);
}

void Stream::set_handler(StreamHandler& handler) noexcept {
  if (tls_ == nullptr) {
    handler_ = &handler;
  } else {
    tls_->set_inner(handler);
  }
}

void Stream::write_through(std::span<const std::string_view> runs) noexcept {
  std::size_t sent = send_now(runs);
  for (const std::string_view run : runs) {
    if (sent < run.size()) {
      output_.append_output(*blocks_, run.substr(sent));
    }
    sent -= std::min(sent, run.size());
  }
  mark_dirty();
}

std::size_t Stream::send_now(std::span<const std::string_view> runs) noexcept {
  const std::string_view queued = output_.front();
  if (phase_ != Phase::Open || tls_ != nullptr || kept_ != nullptr || is_full_ || owes_drained_ ||
      queued.size() != output_bytes() || direct_sends_ == kDirectSendsPerFlush) {
    return 0;
  }
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): it is filled as far as it is used
  std::array<iovec, 1 + kDirectRunsMax> parts;
  msghdr message{};
  message.msg_iov = parts.data();
  message.msg_iovlen = output_.gather(parts.data(), 1);
  std::size_t bytes = 0;
  for (const std::string_view run : runs.first(std::min(runs.size(), kDirectRunsMax))) {
    parts[message.msg_iovlen++] = {const_cast<char*>(run.data()), run.size()};
    bytes += run.size();
  }
  if (bytes < kDirectBytesMin) {
    return 0;
  }
  ++direct_sends_;
  // After an error, the flush's own send fails too, and reports that.
  const auto sent = static_cast<std::size_t>(
      std::max<ssize_t>(::sendmsg(fd_, &message, MSG_NOSIGNAL | MSG_DONTWAIT), 0));
  const std::size_t sent_of_queued = std::min(sent, queued.size());
  output_.consume(sent_of_queued);
  return sent - sent_of_queued;
}

void Stream::close_after_output() noexcept {
  if (phase_ == Phase::Connecting) {
    // The stream starts to drain once it has connected.
    closes_after_output_ = true;
  } else if (phase_ == Phase::Open && tls_ != nullptr && tls_->is_shaking() && !output_.empty()) {
    // Resume reading, because the output cannot be sent before the handshake, which needs input.
    closes_after_output_ = true;
    is_paused_ = false;
  } else if (phase_ == Phase::Open) {
    phase_ = Phase::Draining;
  }
  mark_dirty();
}

void Stream::take_back(base::ByteChain& unsent) noexcept {
  if (tls_ == nullptr) {
    // Copy the bytes of the send in flight, because the kernel may still read them.
    kept_->append(*blocks_, sending_);
  }
  unsent.splice(*blocks_, output_);
}

bool Stream::has_waiting_input() const noexcept {
  return !stash_.empty() || (tls_ != nullptr && tls_->has_held_input()) || has_input(fd_);
}

void Stream::copy_held_input(std::string& input) const {
  base::ByteChain copy;
  copy.append(*blocks_, stash_);
  while (!copy.empty()) {
    input += copy.front();
    copy.consume(copy.front().size());
  }
}

void Stream::leave(StreamPtr stream) noexcept {
  if (stream->phase_ == Phase::Open || stream->phase_ == Phase::Draining) {
    Stream& left = *stream.release();
    left.loop_->drain_without_owner(left);
  }
}

}  // namespace kvferry::net
