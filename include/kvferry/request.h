// Request: one command of the Redis or memcached protocol, as clients and dispatchers see it.
//
// A reply is not parsed. It is the bytes of one complete reply in the request's protocol, such as
// "+OK\r\n" or "END\r\n".
#pragma once

#include <string>
#include <vector>

namespace kvferry {

enum class Protocol {
  Redis,
  Memcached,  // The text and meta commands.
};

struct Request {
  /// The command and its arguments, such as {"SET", "key", "value"}. For memcached these are the
  /// words of the command line, such as {"set", "key", "0", "0", "5"}.
  std::vector<std::string> arguments{};
  /// The data block of a memcached storage command, without its line end. Otherwise it is empty.
  std::string data{};
};

}  // namespace kvferry
