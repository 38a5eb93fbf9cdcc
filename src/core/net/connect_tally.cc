#include "core/net/connect_tally.h"

#include <atomic>
#include <map>
#include <mutex>
#include <string>

namespace kvferry::net {
namespace {

struct TalliedConnects {
  std::atomic<bool> is_on{false};
  std::mutex mutex;
  std::map<std::string, std::uint64_t> by_address;
};

TalliedConnects& tallied_connects() {
  static TalliedConnects connects;
  return connects;
}

}  // namespace

void ConnectTally::start() {
  tallied_connects().is_on = true;
}

void ConnectTally::add(const Address& address) {
  if (TalliedConnects& connects = tallied_connects(); connects.is_on) {
    const std::scoped_lock lock(connects.mutex);
    ++connects.by_address[address.to_string()];
  }
}

std::uint64_t ConnectTally::count(const Address& address) {
  TalliedConnects& connects = tallied_connects();
  const std::scoped_lock lock(connects.mutex);
  return connects.by_address[address.to_string()];
}

}  // namespace kvferry::net
