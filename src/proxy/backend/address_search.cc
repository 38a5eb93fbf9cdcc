#include "proxy/backend/address_search.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace kvferry::backend {

AddressSearch::AddressSearch(Setup setup) : setup_(std::move(setup)) {}

void AddressSearch::start(const net::Address& in_use, std::span<const net::Address> addresses) {
  if (probe_ != nullptr || setup_.loop.now() < earliest_start_) {
    return;
  }
  earliest_start_ = setup_.loop.now() + kAddressSearchInterval;
  candidates_.assign(1, in_use);
  std::ranges::remove_copy(addresses, std::back_inserter(candidates_), in_use);
  checked_ = 0;
  probe_ = std::make_unique<Probe>(
      setup_.loop, setup_.timeout, [this](bool is_healthy) { on_verdict(is_healthy); },
      setup_.question);
  probe_->start(in_use, setup_.tls, setup_.host);
}

void AddressSearch::on_verdict(bool is_healthy) {
  const bool is_in_use = checked_ == 0;
  const bool is_usable = is_in_use ? !probe_->is_unreachable() : is_healthy;
  if (!is_usable && ++checked_ < candidates_.size()) {
    probe_->start(candidates_[checked_], setup_.tls, setup_.host);
    return;
  }
  probe_.reset();
  // Call copies of the callbacks, because either may destroy this object.
  if (is_usable && !is_in_use) {
    const auto on_found = setup_.on_found;
    const net::Address found = candidates_[checked_];
    on_found(found);
  } else if (const auto on_unchanged = setup_.on_unchanged) {
    on_unchanged();
  }
}

}  // namespace kvferry::backend
