// RedisSplit runs one multi-key command as one part per backend, and merges the replies.
//
//   MGET a b c d    parts  0: MGET a c   1: MGET b d    the elements, in the order of the keys
//   DEL a b c       parts  0: DEL a c    1: DEL b       the sum
//   MSET a 1 b 2    parts  0: MSET a 1   1: MSET b 2    OK if all parts return OK
//   MSETNX a 1 b 2  parts as for MSET                   the minimum
//
// With `split_batch`, a backend receives many keys in several parts, so that other clients'
// requests can run between them.
//
// Unlike memcached's items (MultiGet), reply elements do not name their keys, and are matched by
// position. All parts are buffered until the last arrives, within the limits of merge_limit.h, so
// that a failed part can still change the whole reply (`on_partial`).
//
// A cluster needs one part for each slot. The parts of a read that go to one node form a bundle:
// one call with several requests and as many replies. Redirects and failovers handle single
// requests, so they first take a bundle apart with separate(). Writes are never bundled, because a
// half-sent bundle could not tell which of them may have run.
//
// Lifetime: from RedisSplits::start() to the last part of the parent's reply. The split owns the
// calls of its parts.
// Threads: one worker.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/byte_chain.h"
#include "core/call/call.h"
#include "core/net/loop.h"
#include "core/protocol/redis_commands/command.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/array_walker.h"
#include "core/protocol/resp/reply_writer.h"
#include "proxy/backend/options.h"
#include "proxy/fanout/merge_limit.h"
#include "proxy/fanout/room.h"

namespace kvferry::backend {
class UnansweredRequests;
}  // namespace kvferry::backend

namespace kvferry::pool {

class RedisSplits;

/// A merged reply up to this size is delivered in one piece.
inline constexpr std::size_t kComposeBytesMax = std::size_t{16} * 1024;

class RedisSplit final : public call::ReplySink, public call::ReplySource {
 public:
  RedisSplit(RedisSplits& home, call::Call& parent, const redis::Request& request,
             redis::Merge merge);

  call::Flow on_reply(call::Call& call, const call::ReplyPart& reply) override;
  void prefetch(const call::Call& call) const override;
  void resume(call::Call& call) override;
  void discard(call::Call& call) override;

  /// If `call`, the current one of `requests`, is a bundle, it keeps only its first unanswered
  /// part. The other parts follow it on the link as a bundle of their own.
  void separate(call::Call& call, backend::UnansweredRequests& requests);

 private:
  friend class RedisSplits;
  static constexpr std::uint32_t kNone = ~std::uint32_t{0};

  struct Key {
    std::uint32_t part = 0;
    std::uint32_t next_of_part = kNone;  // The following key of the same part.
    std::uint32_t element_bytes = 0;     // The size of its element in Part::bytes.
  };
  struct Part {
    base::ByteChain bytes;  // The part's reply, without the array header once that is complete.
    /// In place of `bytes`: the elements of a small reply in `small_replies_`, or those of the last
    /// reply while that is being delivered.
    std::string_view elements;
    std::uint32_t first_key = kNone;
    std::uint32_t key_count = 0;
    std::uint32_t shard = 0;  // The index of its backend.
    std::uint32_t next_in_bundle = kNone;
    std::uint32_t request_bytes = 0;  // It is set in a bundle only.
    std::uint8_t followers = 0;       // The number of parts behind it in its bundle.
    bool is_follower = false;
    bool is_failed = false;
    call::Failure failure{};  // None if the part failed with an error of its backend.
  };

  bool is_keyed() const { return merge_ == redis::Merge::KeyedArray; }
  bool is_refused() const { return refusal_ != fanout::MergeRefusal::None; }
  /// Returns a call that carries the part `index`.
  call::Call& make_call(std::uint32_t index);
  void take(Part& part, const call::ReplyPart& reply);
  void take_number(Part& part, const call::ReplyPart& reply);
  void take_elements(Part& part, const call::ReplyPart& reply);
  /// Works like measure(), for a complete reply.
  bool measure_whole(const Part& part, std::string_view reply, std::size_t& head_bytes);
  void keep_elements(Part& part, std::string_view elements);
  void release_replies();
  /// Finds the elements in `bytes`, which continue a part's reply. Returns false if it is
  /// malformed.
  bool measure(std::string_view bytes, resp::ArrayWalker& walker, std::uint32_t& key,
               std::size_t& head_bytes);
  bool measure_kept(Part& part);
  /// Counts `bytes` more of the replies. Returns false if the merge is refused for their size.
  bool admit(std::size_t bytes);
  void fail(Part& part, std::string_view error, call::Failure failure);
  void fail_as_bad(Part& part);
  /// Returns the whole error reply of `part`, which has failed.
  const std::string& error_of(const Part& part) const {
    return errors_[static_cast<std::size_t>(&part - parts_)];
  }
  /// Ends the part that `call` is at with the last piece of its reply, and moves on to the next.
  void finish_part(call::Call& call, const call::ReplyPart& reply);
  /// Completes the reply after the last part. It destroys this object, unless the parent is paused.
  void finish_all();
  void finish_elements();
  void finish_numbers();
  /// Returns the element that replaces each key of the failed `part`.
  std::string_view substitute(const Part& part) const;
  std::size_t merged_bytes_max() const;
  void compose();
  /// Moves the element of `key` to `out`, and returns the end of it there.
  char* move_element(const Key& key, char* out);
  void pass_on();
  void pass_element(Key& key);
  void pass(std::string_view bytes);
  void finish(std::string_view bytes, memcache::ReplyCode code, call::Failure failure = {});
  void finish_failed(std::string_view error, call::FailureKind kind);
  const Part* first_failed() const;
  std::string partial_error(const Part& first_failed, std::int64_t counted) const;
  base::BlockPool& blocks() const;
  const backend::PoolOptions& options() const;

  RedisSplits& home_;
  call::Call& parent_;
  const redis::Command& command_;
  net::Task resume_task_;
  Key* keys_ = nullptr;
  Part* parts_ = nullptr;
  fanout::Room room_;
  base::Block* small_replies_ = nullptr;  // A list of blocks that the parts share, newest first.
  std::vector<std::string> errors_;       // One for each part, as soon as any has failed.
  std::size_t kept_bytes_ = 0;
  std::int64_t sum_ = 0;  // The keys that the successful parts have counted or set.
  std::uint32_t key_count_ = 0;
  std::uint32_t part_count_ = 0;
  std::uint32_t parts_left_ = 0;
  std::uint32_t next_key_ = 0;  // The first key whose element has not been delivered.
  redis::Merge merge_;
  resp::Version version_;
  backend::OnPartial on_partial_;
  fanout::MergeRefusal refusal_ = fanout::MergeRefusal::None;
  bool has_zero_ = false;    // A part has answered 0.
  bool is_starting_ = true;  // Parts are still being sent, so nothing is delivered yet.
  bool has_passed_ = false;  // The parent's sink has received part of the reply.
  bool is_parent_paused_ = false;
  bool is_discarding_ = false;
};

}  // namespace kvferry::pool
