// RedisSplit: one command of several keys, run part by part, one for each backend, and merged.
//
//   MGET a b c d    parts  0: MGET a c   1: MGET b d    elements return to the places of their keys
//   DEL a b c       parts  0: DEL a c    1: DEL b       integers are added
//   MSET a 1 b 2    parts  0: MSET a 1   1: MSET b 2    OK when all say so
//   MSETNX a 1 b 2  parts as those of MSET             the smallest integer
//
// With `split_batch` a backend gets several parts when there are many keys, so that others have
// their turn between them.
//
// Unlike items of memcached (MultiGet), elements do not name their keys: a part is known by its
// order alone. All parts are kept until the last one has come, within the bounds of merge_limit.h,
// so a part that fails can still change what is said of the others (on_partial).
//
// Lifetime:  from RedisSplits::start() to the last part of the parent's reply. It owns the calls of
// its parts. Threads:   one worker.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "backend/options.h"
#include "base/byte_chain.h"
#include "call/call.h"
#include "fanout/merge_limit.h"
#include "fanout/room.h"
#include "net/loop.h"
#include "protocol/redis_commands/command.h"
#include "protocol/redis_commands/request.h"
#include "protocol/resp/array_walker.h"
#include "protocol/resp/reply_writer.h"

namespace kvferry::pool {

class RedisSplits;

/// Merged replies up to this are passed on in one piece.
inline constexpr std::size_t kComposeBytesMax = std::size_t{16} * 1024;

class RedisSplit final : public call::ReplySink, public call::ReplySource {
 public:
  RedisSplit(RedisSplits& home, call::Call& parent, const redis::Request& request,
             redis::Merge merge);

  call::Flow on_reply(call::Call& call, const call::ReplyPart& reply) override;
  void prefetch(const call::Call& call) const override;
  void resume(call::Call& call) override;
  void discard(call::Call& call) override;

 private:
  friend class RedisSplits;
  static constexpr std::uint32_t kNone = ~std::uint32_t{0};

  struct Key {
    std::uint32_t part = 0;
    std::uint32_t next_of_part = kNone;  // The following key of the same part.
    std::uint32_t element_bytes = 0;     // What of Part::bytes is its element.
  };
  struct Part {
    call::Call* call = nullptr;  // Null once its last reply part has come.
    base::ByteChain bytes;       // Its reply; without the head once that has come whole.
    /// In place of `bytes`: the elements of the last reply, while that is being delivered.
    std::string_view borrowed;
    std::string error;  // The whole error reply, when it failed.
    std::uint32_t first_key = kNone;
    std::uint32_t key_count = 0;
    std::uint32_t shard = 0;  // The place of its backend.
    std::int64_t number = 0;
    bool is_failed = false;
    call::Failure failure{};  // None if the part failed with an error of its backend.
  };

  bool is_keyed() const { return merge_ == redis::Merge::KeyedArray; }
  bool is_refused() const { return refusal_ != fanout::MergeRefusal::None; }
  void take(Part& part, const call::ReplyPart& reply);
  void take_elements(Part& part, const call::ReplyPart& reply);
  /// Finds the elements of `part` in `bytes`, in which its reply goes on. False when it is none.
  bool measure(std::string_view bytes, resp::ArrayWalker& walker, std::uint32_t& key,
               std::size_t& head_bytes);
  bool measure_kept(Part& part);
  /// Counts `bytes` more of the replies. Returns false if the merge is refused for their size.
  bool admit(std::size_t bytes);
  void fail(Part& part, std::string_view error, call::Failure failure);
  void fail_as_bad(Part& part);
  void finish_part(Part& part);
  /// All parts are there. This object is gone when it returns, or waits for its parent.
  void finish_all();
  void finish_elements();
  void finish_numbers();
  /// What stands for the keys of `part`, which failed.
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
  std::size_t kept_bytes_ = 0;
  std::uint32_t key_count_ = 0;
  std::uint32_t part_count_ = 0;
  std::uint32_t parts_left_ = 0;
  std::uint32_t next_key_ = 0;  // First one that was not passed on.
  redis::Merge merge_;
  resp::Version version_;
  backend::OnPartial on_partial_;
  fanout::MergeRefusal refusal_ = fanout::MergeRefusal::None;
  bool is_starting_ = true;  // Parts are being sent: nothing is passed on yet.
  bool has_passed_ = false;  // The parent's sink has taken something.
  bool is_parent_paused_ = false;
  bool is_discarding_ = false;
};

}  // namespace kvferry::pool
