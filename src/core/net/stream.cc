#include "core/net/stream.h"

#include "core/net/loop.h"
#include "core/net/socket.h"
#include "core/net/tls_filter.h"

namespace kvferry::net {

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
