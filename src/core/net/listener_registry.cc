#include "core/net/listener_registry.h"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <utility>

#include "core/base/check.h"
#include "core/net/loop.h"

namespace kvferry::net {

ListenerRegistry& ListenerRegistry::of_process() {
  static ListenerRegistry registry;
  return registry;
}

void ListenerRegistry::add(int fd) {
  const std::scoped_lock lock(mutex_);
  open_.insert(fd);
}

void ListenerRegistry::remove(int fd) {
  const std::scoped_lock lock(mutex_);
  open_.erase(fd);
}

bool ListenerRegistry::keeps_files() const {
  const std::scoped_lock lock(mutex_);
  return has_left_files_ || !inherited_.empty();
}

base::Result<std::vector<Fd>> ListenerRegistry::duplicate_all() const {
  const std::scoped_lock lock(mutex_);
  std::set<ino_t> seen;
  std::vector<Fd> sockets;
  for (const int fd : open_) {
    struct stat status{};
    Fd duplicate(fcntl(fd, F_DUPFD_CLOEXEC, 0));
    if (!duplicate.is_set() || fstat(fd, &status) != 0) {
      return base::Error::from_errno("cannot duplicate a listening socket", errno);
    }
    if (seen.insert(status.st_ino).second) {
      sockets.push_back(std::move(duplicate));
    }
  }
  return sockets;
}

void ListenerRegistry::leave_files() {
  const std::scoped_lock lock(mutex_);
  has_left_files_ = true;
}

void ListenerRegistry::inherit(Fd socket) {
  std::string address = local_address(socket.get()).to_string();
  const std::scoped_lock lock(mutex_);
  inherited_.push_back({.socket = std::move(socket), .address = std::move(address)});
}

std::size_t ListenerRegistry::inherited_count(const Address& address) const {
  const std::scoped_lock lock(mutex_);
  return static_cast<std::size_t>(
      std::ranges::count(inherited_, address.to_string(), &Inherited::address));
}

base::Result<int> ListenerRegistry::claim(const Address& address, const ListenOptions& options) {
  const std::string text = address.to_string();
  const std::scoped_lock lock(mutex_);
  Inherited* chosen = nullptr;
  for (Inherited& inherited : inherited_) {
    if (inherited.address != text) {
      continue;
    }
    inherited.is_wanted = true;
    inherited.backlog = options.backlog;
    inherited.unix_mode = options.unix_mode;
    if (chosen == nullptr || inherited.claims < chosen->claims) {
      chosen = &inherited;
    }
  }
  KVF_CHECK(chosen != nullptr);
  ++chosen->claims;
  const int fd = fcntl(chosen->socket.get(), F_DUPFD_CLOEXEC, 0);
  if (fd < 0) {
    return base::Error::from_errno("cannot listen on " + text, errno);
  }
  return fd;
}

std::vector<Fd> ListenerRegistry::finish_inheriting() {
  const std::scoped_lock lock(mutex_);
  std::vector<Fd> surplus;
  for (Inherited& inherited : std::exchange(inherited_, {})) {
    if (!inherited.is_wanted) {
      continue;
    }
    // If these calls fail, the socket keeps working with its previous settings.
    static_cast<void>(::listen(inherited.socket.get(), inherited.backlog));
    if (local_address(inherited.socket.get()).is_unix()) {
      static_cast<void>(chmod(inherited.address.c_str(), inherited.unix_mode));
    }
    if (inherited.claims == 0) {
      surplus.push_back(std::move(inherited.socket));
    }
  }
  return surplus;
}

void ListenerRegistry::abandon_inheriting() {
  const std::scoped_lock lock(mutex_);
  inherited_.clear();
}

}  // namespace kvferry::net
