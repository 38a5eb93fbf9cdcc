#include "cli/memcached/memcached_port_file.h"

#include <cerrno>
#include <cstdio>
#include <fstream>
#include <sys/socket.h>

namespace kvferry::cli {

base::Result<void> write_port_file(const std::string& path,
                                   std::span<const runtime::ListenerPlan> listeners) {
  const std::string temporary = path + ".lck";
  std::ofstream file(temporary);
  for (const runtime::ListenerPlan& listener : listeners) {
    if (!listener.address.is_unix()) {
      file << (listener.address.family() == AF_INET6 ? "TCP INET6: " : "TCP INET: ")
           << listener.address.port() << '\n';
    }
  }
  file.close();
  if (!file || std::rename(temporary.c_str(), path.c_str()) != 0) {
    return base::Error::from_errno("cannot write the port file " + path, errno);
  }
  return {};
}

}  // namespace kvferry::cli
