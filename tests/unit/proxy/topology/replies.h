// Replies for the tests of the topology module: recorded ones, and ones that a test composes.
#pragma once

#include <fstream>
#include <initializer_list>
#include <iterator>
#include <string>

#include "core/base/result.h"
#include "proxy/topology/reply_value.h"
#include "tests/support/tests_folder.h"

namespace kvferry::test {

inline const char* const kRecordedServers[] = {"redis7", "redis8", "valkey9"};

/// tests/data/topology/record.py describes the set-ups.
inline topology::ReplyValue recorded(const std::string& server, const std::string& name) {
  std::ifstream file(tests_folder() + "/data/topology/" + server + "/" + name + ".resp");
  return topology::parse_reply(std::string(std::istreambuf_iterator<char>(file), {})).value();
}

/// Lets a test write a reply as nested lists. A text that starts with "-ERR" is an error.
struct Reply : topology::ReplyValue {
  Reply() = default;
  // NOLINTBEGIN(google-explicit-constructor): the elements of a list convert implicitly
  Reply(const char* value) : Reply(std::string(value)) {}
  Reply(const std::string& value) {
    kind = value.starts_with("-ERR") ? Kind::Error : Kind::Text;
    text = value.substr(is_error() ? 1 : 0);
  }
  Reply(int value) {
    kind = Kind::Integer;
    text = std::to_string(value);
  }
  // NOLINTEND(google-explicit-constructor)
};

inline Reply list(std::initializer_list<Reply> items) {
  Reply reply;
  reply.kind = Reply::Kind::Array;
  reply.items.assign(items.begin(), items.end());
  return reply;
}

template <typename T>
std::string error_of(const base::Result<T>& result) {
  return result ? "no error" : result.error().text();
}

}  // namespace kvferry::test
