#include "core/net/name_gate.h"

#include <utility>

#include "core/net/loop.h"

namespace kvferry::net {

NameGate::NameGate(Loop& loop, Stream& stream, Address address, base::Millis wait_max)
    : loop_(loop),
      stream_(stream),
      address_(std::move(address)),
      wait_max_(wait_max),
      timer_(Timer::Callback::to<&NameGate::on_timeout>(this)) {}

void NameGate::start() {
  has_started_ = true;
  loop_.timers().arm(timer_, loop_.now() + wait_max_);
  (*address_.name_check())(address_,
                           [gate = weak_from_this(), mailbox = loop_.mailbox()](bool has_address) {
                             mailbox->post([gate, has_address] {
                               if (const auto alive = gate.lock()) {
                                 alive->decide(has_address);
                               }
                             });
                           });
}

void NameGate::decide(bool has_address) {
  timer_.cancel();
  if (stream_.phase_ != Stream::Phase::Connecting) {
    return;
  }
  if (has_address) {
    loop_.open_stream(stream_);
  } else {
    loop_.fail_stream(stream_, kAddressLost);
  }
}

}  // namespace kvferry::net
