// The embedded store's replies and values that are transferred in several parts.
//
// A Delivery is the reply to a retrieval that contains a large value or was paused:
//
//   Value --last piece, rest--> Keys --next key is large--> Value
//                                |  \--no key left---------> done
//
// An Upload is a value that arrives in parts.
//
// Lifetime: Both live in slab pools of their StoreTarget until the call is answered.
// Threads:  The target's worker.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/call/call.h"
#include "core/protocol/memcache/meta_flags.h"
#include "core/protocol/memcache/request.h"
#include "core/protocol/memcache/token_walker.h"
#include "store/cache/store.h"

namespace kvferry::local {

class StoreTarget;

/// Offers `head`, the remaining `pieces` and `tail` to the sink of `call`, which then needs no copy
/// of them. Returns whether it has taken them; see call::ReplySink::take_runs().
bool offer_pieces(call::Call& call, std::string_view head, const store::ItemRef& pieces,
                  std::array<std::string_view, 2> tail);

/// The progress of a retrieval or an mg.
struct Retrieval {
  memcache::KeyWalker keys{std::string_view{}};  // Those still to be looked up.
  bool is_meta = false;                          // One value, no END.
  bool has_cas = false;
  bool is_touch = false;
  base::Instant exptime{};
  bool has_hit = false;
  bool has_ended = false;  // END has left with the last value.
  bool has_begun = false;  // A part of the reply has been delivered.
};

class Delivery final : public call::ReplySource {
 public:
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): `rest_` is filled as far as it is used
  Delivery(StoreTarget& target, call::Call& call) noexcept : target_(target), call_(&call) {}

  void resume(call::Call& call) override;
  void discard(call::Call& call) override;

  /// Copies or references the pieces of a large value. Its shard must be locked.
  void take_value(const store::ItemView& item) noexcept;
  /// Delivers `head` and the whole value by offer_pieces(), if the sink takes them.
  bool offer_value(std::string_view head);
  /// Copies the remaining keys, because the request's bytes do not outlive send().
  void keep_keys();

 private:
  friend class StoreTarget;

  StoreTarget& target_;
  call::Call* call_;
  Retrieval retrieval_;
  bool has_value_ = false;
  store::ItemRef pieces_;
  std::size_t rest_bytes_ = 0;
  std::string kept_keys_;
  bool owns_keys_ = false;
  std::array<char, store::kInlineBytesMax> rest_;
};

/// The parameters of a storage command, and the form of its reply.
struct StorageOrder {
  store::StoreOptions options;
  bool is_meta = false;
  std::string_view key;       // Decoded; the caller owns the bytes.
  memcache::MetaFlags flags;  // Only for ms.
};

class Upload final : public call::BodySink {
 public:
  /// Copies the key and the opaque token of `order`. `value_bytes` excludes the closing "\r\n".
  Upload(StoreTarget& target, const StorageOrder& order, std::uint64_t value_bytes) noexcept;

  call::Flow on_body(call::Call& call, std::string_view bytes, bool is_last) override;
  void on_body_lost(call::Call& call) override;

 private:
  friend class StoreTarget;

  bool is_small() const noexcept { return value_bytes_ <= store::kInlineBytesMax; }
  bool take(std::string_view bytes) noexcept;

  StoreTarget& target_;
  StorageOrder order_;
  std::uint64_t value_bytes_;
  std::uint64_t missing_bytes_;
  std::size_t end_bytes_ = 0;  // Received bytes of the "\r\n" after the value.
  bool is_end_good_ = true;
  bool has_memory_ = true;
  store::PendingValue pending_;  // Only for a value that is not small.
  std::array<char, memcache::kKeyBytesMax> key_text_;
  std::array<char, memcache::kOpaqueTokenBytesMax> opaque_text_;
  std::array<char, store::kInlineBytesMax> small_;
};

}  // namespace kvferry::local
