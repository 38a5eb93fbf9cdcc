#include "pool/sent_requests.h"

#include <utility>

namespace kvferry::pool {

using call::Call;

std::string take_all(base::ByteChain& chain) {
  std::string bytes;
  bytes.reserve(chain.size());
  while (!chain.empty()) {
    const std::size_t size = chain.front().size();
    bytes += chain.front();
    chain.consume(size);
  }
  return bytes;
}

SentRequests::SentRequests(Protocol protocol, const Call* front, std::uint64_t begin,
                           std::string_view bytes) {
  for (const Call* call = front; call != nullptr; call = call->next_at_target) {
    const std::uint64_t size = call->written_to - std::exchange(begin, call->written_to);
    if (size > bytes.size()) {
      return;  // It and those behind it were not sent, or not whole.
    }
    kinds_.push_back(repeatable(protocol, *call, bytes.substr(0, size)));
    bytes.remove_prefix(size);
    if (kinds_.back() != Repeatable::Read) {
      last_writes_[call->origin.lane] = kinds_.size();
    }
  }
}

Repeatable SentRequests::kind(std::size_t number, std::uint64_t lane) const {
  const auto write = last_writes_.find(lane);
  const bool is_overtaken = write != last_writes_.end() && write->second > number + 1;
  return kinds_[number] == Repeatable::Read && is_overtaken ? Repeatable::No : kinds_[number];
}

}  // namespace kvferry::pool
