// ListenerRegistry: the listening sockets of the process, for an upgrade in place.
//
// The old process lists its sockets here. The new one deposits them here, and
// open_listening_socket() then returns them instead of binding, so no caller knows the difference.
//
// Threads: any. The lock is taken only when a listener is opened or closed.
#pragma once

#include <cstddef>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "core/base/result.h"
#include "core/net/address.h"
#include "core/net/socket.h"

namespace kvferry::net {

class ListenerRegistry {
 public:
  static ListenerRegistry& of_process();

  // ListenSocket calls these.
  /// The registry does not own `fd`, so remove it before it is closed.
  void add(int fd);
  void remove(int fd);
  /// Returns true while the files of Unix sockets belong to another process and must stay.
  bool keeps_files() const;

  /// Returns one new descriptor for each distinct listening socket.
  base::Result<std::vector<Fd>> duplicate_all() const;
  /// Records that a successor owns the files of the Unix sockets from now on.
  void leave_files();

  /// Deposits a socket of the predecessor, which goes on using it until finish_inheriting().
  void inherit(Fd socket);
  std::size_t inherited_count(const Address& address) const;
  /// Returns a new descriptor for the least used inherited socket at `address`. More workers than
  /// sockets therefore share them. A further socket would be sent connections before this process
  /// is sure to serve them.
  /// Requires: inherited_count(address) != 0.
  base::Result<int> claim(const Address& address, const ListenOptions& options);
  /// Applies the backlog and file mode of each claim, and closes the sockets at other addresses.
  /// Returns the unclaimed sockets at claimed addresses, which the kernel still sends connections.
  std::vector<Fd> finish_inheriting();
  /// Closes all inherited sockets and leaves them unchanged.
  void abandon_inheriting();

 private:
  struct Inherited {
    Fd socket;
    std::string address;
    std::size_t claims = 0;
    bool is_wanted = false;  // A socket at this address was claimed, with the options below.
    int backlog = 0;
    unsigned unix_mode = 0;
  };

  mutable std::mutex mutex_;
  std::set<int> open_;
  std::vector<Inherited> inherited_;
  bool has_left_files_ = false;
};

}  // namespace kvferry::net
