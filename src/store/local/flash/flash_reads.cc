#include "store/local/flash/flash_reads.h"

#include <poll.h>
#include <utility>

#include "store/local/flash/flash_values.h"

namespace kvferry::local {

base::Result<std::unique_ptr<FlashReads>> FlashReads::open(net::Loop& loop,
                                                           base::MemoryBudget& budget,
                                                           StoreTarget& target,
                                                           bool tries_page_cache) {
  auto reader = flash::Reader::create(
      *target.store().config().flash,
      {.may_use_uring = loop.engine_name() == "io_uring", .tries_page_cache = tries_page_cache});
  if (!reader) {
    return std::move(reader).error();
  }
  auto reads = std::make_unique<FlashReads>(std::move(reader).value(), budget, target);
  auto watch =
      loop.watch_fd(reads->reader_->descriptor(), POLLIN,
                    base::Delegate<void(unsigned)>::to<&FlashReads::on_readable>(reads.get()));
  if (!watch) {
    return std::move(watch).error();
  }
  reads->watch_ = std::move(watch).value();
  return reads;
}

FlashReads::FlashReads(std::unique_ptr<flash::Reader> reader, base::MemoryBudget& budget,
                       StoreTarget& target)
    : reader_(std::move(reader)), budget_(budget), target_(target) {}

FlashReads::~FlashReads() = default;

void FlashReads::on_readable(unsigned /*events*/) {
  reader_->poll();
  if (on_room_) {
    on_room_();
  }
}

void FlashReads::end_optional_waits(int client_fd) {
  base::List<FlashValues, FlashValuesTag> ended;
  for (FlashValues* values = optional_.front(); values != nullptr;) {
    FlashValues& current = *std::exchange(values, optional_.next(*values));
    if (current.client_fd_ == client_fd) {
      current.unlink();
      ended.push_back(current);
    }
  }
  end_waits(ended);
}

void FlashReads::shut() {
  end_waits(waiting_);
  end_waits(optional_);
}

void FlashReads::end_waits(base::List<FlashValues, FlashValuesTag>& list) {
  while (FlashValues* const values = list.front()) {
    values->clear();
    values->on_ready_();
  }
}

}  // namespace kvferry::local
