// CheckSlots limits how many servers without regular health checks are checked at the same time.
// No descriptors are reserved for them, and a configuration may have thousands.
//
// Threads: Only the control thread may use it.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>

#include "core/base/intrusive_list.h"
#include "core/net/loop.h"
#include "core/net/timer.h"

namespace kvferry::runtime {

inline constexpr std::size_t kCheckSlots = 8;

class CheckTicket;
struct CheckTicketTag;

struct CheckSlots {
  std::size_t taken = 0;
  base::List<CheckTicket, CheckTicketTag> waiting;
};

/// One server's claim to a slot. Its destruction releases the slot.
class CheckTicket : public base::ListHook<CheckTicketTag> {
 public:
  /// `loop` and `timer` must outlive the ticket.
  CheckTicket(std::shared_ptr<CheckSlots> slots, net::Loop& loop, net::Timer& timer)
      : slots_(std::move(slots)), loop_(loop), timer_(timer) {}
  CheckTicket(const CheckTicket&) = delete;
  CheckTicket& operator=(const CheckTicket&) = delete;
  ~CheckTicket() { release(); }

  /// Returns whether the ticket has a slot. Otherwise the timer fires once it has got one.
  bool acquire() {
    if (!has_slot_ && slots_->taken < kCheckSlots) {
      ++slots_->taken;
      has_slot_ = true;
    } else if (!has_slot_ && !is_linked()) {
      slots_->waiting.push_back(*this);
    }
    return has_slot_;
  }

  /// Passes the slot on, or stops waiting for one.
  void release() {
    unlink();
    if (!std::exchange(has_slot_, false)) {
      return;
    }
    CheckTicket* const next = slots_->waiting.front();
    if (next == nullptr) {
      --slots_->taken;
      return;
    }
    next->unlink();
    next->has_slot_ = true;
    loop_.timers().arm(next->timer_, loop_.now());
  }

 private:
  std::shared_ptr<CheckSlots> slots_;
  net::Loop& loop_;
  net::Timer& timer_;
  bool has_slot_ = false;
};

}  // namespace kvferry::runtime
