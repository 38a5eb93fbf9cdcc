// The requests and replies of etcd v3 that a ring needs, in the JSON of its gRPC gateway.
//
// Source:    etcd 3.4's rpc.proto under /v3/. Keys and values are base64, numbers of 64 bits are
//            strings, and what is zero, false or empty is left out.
// Threads:   values and pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"

namespace kvferry::ring::etcd {

/// A key as it is, has become, or is to become.
struct Entry {
  std::string key{};
  std::string value{};
  std::int64_t revision = 0;  // Of its last change; 0: there is no such key.
  std::int64_t lease = 0;     // For writes; 0: none.
  bool is_deleted = false;
};

/// Compare-and-swap: all `writes` happen when all keys of `expected` still have their revisions.
struct Transaction {
  std::vector<Entry> expected{};
  std::vector<Entry> writes{};
};

struct Request {
  std::string_view path;
  std::string body;
};

/// What replies have; each kind fills its part.
struct Reply {
  std::int64_t revision = 0;     // Of the whole store.
  std::vector<Entry> entries{};  // Of a range, or the events of a watch.
  std::int64_t lease = 0;        // Granted or renewed; 0: it has expired.
  bool has_succeeded = false;    // A transaction.
  std::string token{};           // Of a login; fit for a header line.
};

Request compose_login(std::string_view user, std::string_view password);
Request compose_grant(base::Seconds ttl);
Request compose_keep_alive(std::int64_t lease);
/// All keys that begin with `prefix`, which ends with "/".
Request compose_range(std::string_view prefix);
/// Their changes after `revision`.
Request compose_watch(std::string_view prefix, std::int64_t revision);
Request compose_transaction(const Transaction& transaction);

/// The body of a response, or a line of a watch. Errors of etcd and a watch that it has cancelled
/// are errors here.
base::Result<Reply> parse_reply(std::string_view text);

}  // namespace kvferry::ring::etcd
