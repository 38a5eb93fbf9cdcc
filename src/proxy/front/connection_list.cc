#include "proxy/front/connection_list.h"

namespace kvferry::front {

void ConnectionList::add(ConnectionEntry& entry) {
  const std::lock_guard lock(mutex_);
  entries_.push_back(entry);
}

void ConnectionList::remove(ConnectionEntry& entry) {
  const std::lock_guard lock(mutex_);
  entry.unlink();
}

std::vector<ConnectionSnapshot> ConnectionList::snapshot() const {
  std::vector<ConnectionSnapshot> found;
  const std::lock_guard lock(mutex_);
  for (ConnectionEntry* entry = entries_.front(); entry != nullptr; entry = entries_.next(*entry)) {
    found.push_back(
        {.fd = entry->fd(), .state = entry->state(), .last_active = entry->last_active()});
  }
  return found;
}

}  // namespace kvferry::front
