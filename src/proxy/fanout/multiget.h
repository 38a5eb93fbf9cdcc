// MultiGet: one multi-key get, sent as one part for each backend and merged in request order.
//
//   keys    a   b   c   d          parts   0: a c   1: b d
//   parts   0   1   0   1          items   buffered for each part; a key without one is a miss
//
// Nothing is forwarded before every part is complete, so that a failed part can still turn the
// whole reply into one error line (on_partial: error). When a part grows above kMergeBufferBytes,
// forwarding starts early: items leave in key order, and a part that is ahead is paused. A failure
// after that ends the reply with the error line in place of END.
//
// The usual get is small, and each of its parts arrives in one piece without an error. Its items
// are only measured in place (take_whole), and leave together with the END (pass_joined).
//
// Lifetime: It lives from MultiGets::make() to the last part of the parent's reply, and owns the
//           calls of its parts.
// Threads:  One worker.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/base/byte_chain.h"
#include "core/base/slab_pool.h"
#include "core/call/call.h"
#include "core/net/loop.h"
#include "core/protocol/memcache/value_scanner.h"
#include "proxy/backend/options.h"
#include "proxy/fanout/room.h"

namespace kvferry::fanout {

class MultiGets;

/// A part buffers this much before forwarding starts early, or before it is paused for being ahead.
inline constexpr std::size_t kMergeBufferBytes = std::size_t{256} * 1024;

/// A reply of at most this size, whose parts all arrived in one piece, is forwarded in one piece.
inline constexpr std::size_t kJoinBytesMax = std::size_t{8} * 1024;

/// How the keys of a part are requested.
enum class GetForm : std::uint8_t {
  Wide,  // One request and one reply, whose items are matched by key.
  Row,   // One pipelined request for each key, with replies in the same order.
};

/// The error lines that replace an invalid reply of a backend.
struct MergeWords {
  std::string_view cut_line;          // The reply is truncated or malformed.
  std::string_view foreign_key_line;  // It has an item whose key was not requested.
};

struct MergeRules {
  backend::OnPartial on_partial;
  GetForm form;
  const MergeWords& words;
};

class MultiGet final : public call::ReplySink, public call::ReplySource {
 public:
  /// `parent` is the client's request. It, `home` and `rules.words` must outlive this object.
  MultiGet(MultiGets& home, call::Call& parent, const MergeRules& rules);

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;
  void resume(call::Call& call) override;
  void discard(call::Call& call) override;

 private:
  friend class MultiGets;
  static constexpr std::uint32_t kNone = ~std::uint32_t{0};

  enum class KeyState : std::uint8_t {
    Waiting,  // Its part's reply has not reached it.
    Item,     // Its item is arriving or has arrived; none of it was forwarded.
    Passing,  // All but item_left bytes of its item were forwarded.
    Miss,     // Its part's reply has skipped it.
    Failed,   // Its own reply, in a Row, is invalid or an error.
  };
  struct Key {
    /// The offset of the key in texts_. Once its item has arrived in a one-piece reply, it is the
    /// offset of the item in that reply.
    std::uint32_t begin = 0;
    std::uint32_t next_of_part = 0;  // The following key of the same part, or kNone.
    std::uint32_t item_left = 0;
    std::uint16_t part = 0;
    std::uint8_t text_bytes = 0;
    KeyState state = KeyState::Waiting;
  };
  struct Part {
    call::Call* call = nullptr;  // Null once its last reply part has arrived.
    memcache::ValueScanner scanner;
    base::ByteChain items;  // Items that wait for earlier keys, in key order.
    /// The reply whose items lie in the receive buffer, for as long as on_reply() runs.
    std::string_view direct;
    base::ByteChain error;           // The error line, when it failed.
    std::uint32_t next_key = kNone;  // First key that no item was seen for, or kNone.
    std::uint32_t last_key = 0;
    std::uint32_t item_key = kNone;  // The key whose item (in a Row, whose reply) is unfinished.
    std::uint32_t cut_key = kNone;   // `item_key` at the moment when the part failed.
    std::uint32_t key_count = 0;
    bool is_direct = false;  // Items stay in `direct` instead of going to `items`.
    bool is_failed = false;
    call::Failure failure{};  // None if the part failed with an error line of its backend.
  };

  bool is_row() const { return form_ == GetForm::Row; }
  std::string_view text_of(const Key& key) const { return {texts_ + key.begin, key.text_bytes}; }
  void prefetch_for_merging() const;
  void take(Part& part, const call::ReplyPart& reply);
  std::string_view take_whole(Part& part, std::string_view reply);
  /// Removes `key` from the keys that `part` waits for. Returns its index, or kNone if it is
  /// absent.
  std::uint32_t match(Part& part, std::string_view key);
  bool take_item(Part& part, const memcache::ScanEvent& event);
  void put_item(Part& part, std::uint32_t index, const memcache::ScanEvent& event);
  /// Returns false if the rest of the reply must be ignored.
  bool take_end(Part& part);
  bool take_line(Part& part, const memcache::ScanEvent& line, call::Failure failure);
  void keep(Part& part, std::string_view bytes);
  void fail(Part& part, std::string_view line, call::Failure failure);
  void finish_part(Part& part);
  /// Copies what was not forwarded out of the receive buffer.
  void keep_direct(Part& part);
  /// Returns true if the reply is finished and this object is destroyed.
  bool pass_on();
  void pass_joined();
  /// Returns false if it must wait for a part or for the parent.
  bool pass_on_key(Key& key);
  bool pass_on_item(Key& key, Part& part);
  void finish(std::string_view bytes, memcache::ReplyCode code, call::Failure failure = {});
  /// Ends the reply with the error line of `part`.
  void finish_failed(const Part& part);
  void finish_all();
  void give_up();
  void pass(std::string_view bytes);
  void unpause(Part& part) const;
  void on_resumed() { pass_on(); }
  const Part* first_failed() const;
  base::BlockPool& blocks();

  MultiGets& home_;
  call::Call& parent_;
  const MergeWords& words_;
  net::Task resume_task_;
  Key* keys_ = nullptr;
  Part* parts_ = nullptr;
  char* texts_ = nullptr;
  Room room_;  // Holds this object, its keys, parts and texts.
  std::uint32_t key_count_ = 0;
  std::uint32_t next_key_ = 0;                    // The first key that was not forwarded.
  std::size_t window_bytes_ = kMergeBufferBytes;  // The buffer limit of a part that is ahead.
  std::size_t kept_bytes_ = 0;                    // As reported to home_.
  std::uint32_t parts_left_ = 0;
  std::uint32_t whole_bytes_ = 0;  // Item bytes of the parts that take_whole() read to their END.
  std::uint16_t whole_parts_ = 0;  // The number of those parts.
  std::uint16_t part_count_ = 0;
  backend::OnPartial on_partial_;
  GetForm form_;
  bool is_starting_ = true;  // Parts are being sent, so nothing is forwarded yet.
  bool is_early_ = false;
  bool has_passed_ = false;  // The parent's sink has taken something.
  bool is_parent_paused_ = false;
  bool is_discarding_ = false;
  bool is_broken_ = false;
};

}  // namespace kvferry::fanout
