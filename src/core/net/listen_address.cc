#include "core/net/listen_address.h"

#include <netdb.h>
#include <sys/socket.h>

namespace kvferry::net {

base::Result<Address> resolve_listen_address(const std::string& host, std::uint16_t port) {
  base::Result<Address> numeric = Address::from_ip(host == "localhost" ? "127.0.0.1" : host, port);
  if (numeric || host.find(':') != std::string::npos) {
    return numeric;
  }
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  const int error = getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &list);
  if (error != 0) {
    return base::Error(base::ErrorCode::NotFound, "cannot find the address of '" + host +
                                                      "' to listen on: " + gai_strerror(error));
  }
  const Address first(list->ai_addr, list->ai_addrlen);
  freeaddrinfo(list);
  return first;
}

}  // namespace kvferry::net
