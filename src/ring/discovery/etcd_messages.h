// These functions compose and parse the etcd v3 messages that a ring needs, in the JSON of etcd's
// gRPC gateway.
//
// Source: etcd 3.4's rpc.proto under /v3/. Keys and values are base64, 64-bit numbers are strings,
// and fields that are zero, false or empty are omitted.
// Threads: values and pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/base/result.h"

namespace kvferry::ring::etcd {

/// A key in a listing, a watch event or a transaction.
struct Entry {
  std::string key{};
  std::string value{};
  std::int64_t revision = 0;  // The revision of its last change; 0 if the key does not exist.
  std::int64_t lease = 0;     // The lease of a write; 0 means none.
  bool is_deleted = false;
};

/// A compare-and-swap: etcd applies `writes` only if all `expected` keys still have their
/// revisions.
struct Transaction {
  std::vector<Entry> expected{};
  std::vector<Entry> writes{};
};

struct Request {
  /// A string literal.
  std::string_view path;
  std::string body;
};

/// Each kind of reply sets only its own fields.
struct Reply {
  std::int64_t revision = 0;     // The revision of the whole store.
  std::vector<Entry> entries{};  // The keys of a range, or the events of a watch.
  std::int64_t lease = 0;        // The granted or renewed lease; 0 if it has expired.
  bool has_succeeded = false;    // The result of a transaction.
  std::string token{};           // The result of a login; safe to use in an HTTP header.
};

Request compose_login(std::string_view user, std::string_view password);
/// These two request a new lease, and renew one.
Request compose_grant(base::Seconds ttl);
Request compose_keep_alive(std::int64_t lease);
/// Lists all keys with `prefix`, which must end with "/".
Request compose_range(std::string_view prefix);
/// Watches the keys with `prefix` for changes after `revision`.
Request compose_watch(std::string_view prefix, std::int64_t revision);
Request compose_transaction(const Transaction& transaction);

/// Parses a response body, or one line of a watch. An etcd error or a cancelled watch is an error.
base::Result<Reply> parse_reply(std::string_view text);

}  // namespace kvferry::ring::etcd
