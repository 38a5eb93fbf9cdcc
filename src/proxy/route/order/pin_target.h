// PinTarget lets code that sends to a target send to a pin.
//
// Threads: It is used on one worker.
#pragma once

#include <utility>

#include "core/call/target.h"
#include "core/request/redis_answers.h"

namespace kvferry::route {

class PinTarget final : public call::Target {
 public:
  explicit PinTarget(call::RedisPinPtr pin) : pin_(std::move(pin)) {}
  /// The first request asks `source` for the pin. `source` must live until then.
  PinTarget(call::Target& source, call::PinUse use) : source_(&source), use_(use) {}

  bool is_lost() const { return pin_ == nullptr || pin_->is_lost(); }
  /// Releases the pin. Later requests fail.
  void close() {
    source_ = nullptr;
    pin_.reset();
  }

  using call::Target::send;
  void send(call::Call& call, const redis::Request& request) override {
    if (call::Target* const source = std::exchange(source_, nullptr)) {
      call::RedisPinPtr pin = source->pin(call, request, use_);
      if (pin == nullptr) {
        return;  // The source has answered.
      }
      pin_ = std::move(pin);
    }
    if (is_open(call)) {
      pin_->send(call, request);
    }
  }
  void execute(call::Call& call, const redis::Block& block) override {
    if (is_open(call)) {
      pin_->execute(call, block);
    }
  }
  void unblock(call::Call& asker, call::Unblocking how) {
    if (pin_ == nullptr) {
      call::answer(asker, ":0\r\n", memcache::ReplyCode::Number);
    } else {
      pin_->unblock(asker, how);
    }
  }

 private:
  /// Answers `call` if there is no pin.
  bool is_open(call::Call& call) const {
    if (pin_ != nullptr) {
      return true;
    }
    request::refuse_redis(call, "UNAVAIL kvferry: connection lost before the command was sent");
    return false;
  }

  call::RedisPinPtr pin_;
  call::Target* source_ = nullptr;
  call::PinUse use_ = call::PinUse::Transaction;
};

}  // namespace kvferry::route
