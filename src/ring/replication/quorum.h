// Quorum: one request on its way through the copies of its key. It says whom to ask, when the
// client can be answered and with what, and whose copy has missed a write.
//
//   begin() -> next_ask()... -> on_reply(), on_failure(), on_timeout() -> next_ask()... -> answer()
//
//   level                reads ask                  the client gets
//   DC_ONE               the own rack; others when  the reply of the own rack
//                        it cannot answer
//   DC_QUORUM            all racks of the own       what most say; else the first reply
//                        datacenter
//   DC_SAFE_QUORUM       the same                   what most say; else an error
//   DC_EACH_SAFE_QUORUM  all racks                  the same, if most of each datacenter agree
//
// Writes ask all racks of the own datacenter, and one rack of each other one, which passes them on;
// at DC_EACH_SAFE_QUORUM all racks.
//
// "Most" is more than half of the racks of a datacenter, those included that cannot be reached, and
// they have to say the same. So a read at a safe level meets at least one copy that has seen the
// last write at such a level. (The original takes two equal replies for enough however many racks
// there are; with up to three that is the same.) Error replies of stores count as no vote: when too
// few votes are left the client gets the first error. As soon as the outcome is certain, the rest
// is not waited for.
//
// Source:    scenarios recorded from Netflix Dynomite (tests/data/ring_cases).
// Lifetime:  bytes that are handed in stay valid until is_over(), or the next begin().
// Memory:    kept from one request to the next.
// Threads:   one user at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "ring/replication/failure.h"
#include "ring/replication/reply_match.h"
#include "ring/topology/consistency.h"

namespace kvferry::ring {

/// A copy of the key.
struct Replica {
  std::uint32_t node = 0;
  std::uint32_t datacenter = 0;
  Failure failure = Failure::None;  // Why it cannot be asked at all.
  bool is_own = false;              // Whoever asks has it in its own store.
  bool has_stored = false;          // It has this write of memcached already (cas_queue.h).
};

class Quorum {
 public:
  struct Terms {
    Consistency level = Consistency::DcOne;
    bool is_write = false;
    bool fails_over = true;  // A read at DC_ONE may be answered by another rack.
    ReplyMatch match = ReplyMatch::Exact;
    bool prefers_own_rack = false;  // Its reply is waited for, and told where most agree with it.
    bool is_nondeterministic = false;  // A write whose effect each store may choose.
    bool ignores_values = false;       // RingCall counts all replies but errors as the same.
    /// HSCAN, SSCAN or ZSCAN. `level` applies to the first page, and later pages must come from the
    /// replica that issued the cursor (scan_cursors.h).
    bool is_cursor = false;
    /// A write at DC_ONE is answered only when every replica has replied or failed.
    bool awaits_all = false;
  };

  /// Someone who is to be asked now.
  struct Ask {
    std::uint32_t replica = 0;  // Place in the list of begin().
    bool is_forward = false;    // It passes the write on to all racks of its datacenter.
  };

  enum class Word : std::uint8_t {
    Value,     // Of the store, and no error.
    Error,     // An error of the store.
    Declined,  // The node could not ask its store.
  };

  /// Which rule has answered the client, for counters and traces.
  enum class Rule : std::uint8_t {
    OwnRack,     // DC_ONE.
    Agreed,      // Most copies say the same.
    Reconciled,  // Most copies agree on each element.
    FirstReply,  // DC_QUORUM, and too few agree.
    FirstError,  // Too few have given a value.
    NotAgreed,   // A safe level, and too few agree.
  };

  struct Answer {
    Rule rule = Rule::OwnRack;
    std::string_view reply{};                // Empty: `failure` says why there is none.
    Failure failure = Failure::None;         // None without a reply: kNoQuorumText.
    std::optional<std::uint32_t> replica{};  // Who has said it, where one has.

    /// The text of the error that stands for a reply.
    std::string_view error_text() const noexcept {
      return failure == Failure::None ? kNoQuorumText : text_of(failure);
    }
  };

  /// A copy that does not have a write, as far as anybody knows.
  struct Missed {
    std::uint32_t replica = 0;
    Failure failure = Failure::None;
    bool is_forward = false;  // With it the other racks of its datacenter, unless they were asked.
  };

  /// `replicas` are in the order of Ring::racks_from(): the own rack first, those of one datacenter
  /// side by side. There is at least one.
  void begin(const Terms& terms, std::span<const Replica> replicas);

  /// Whom to ask now; nothing when there is nobody left. Call it until then after begin() and after
  /// each event.
  std::optional<Ask> next_ask();

  /// `replica` was asked, and has answered.
  void on_reply(std::uint32_t replica, Word word, std::string_view bytes);
  /// `replica` was asked, and will not answer.
  void on_failure(std::uint32_t replica, Failure failure);
  /// Nobody who has not answered yet will.
  void on_timeout();
  /// From now on, a read whose replica fails is not sent to another one.
  void stop_failover() noexcept { terms_.fails_over = false; }

  /// What the client is told; nothing while that is open. It does not change any more.
  const std::optional<Answer>& answer() const noexcept { return answer_; }
  /// Everybody who was asked has answered or failed.
  bool is_over() const noexcept { return waiting_ == 0 && answer_.has_value(); }
  std::span<const Missed> missed() const noexcept { return missed_; }
  /// Copies whose value was not that of the answer.
  std::size_t divergent_count() const;
  /// One word for what `replica` has done, once is_over(); empty when it was not needed.
  std::string_view outcome_of(std::uint32_t replica) const;
  const Terms& terms() const noexcept { return terms_; }

 private:
  enum class Phase : std::uint8_t { Idle, Chosen, Asked, Answered, Failed };

  struct Vote {
    Phase phase = Phase::Idle;
    bool is_forward = false;
    Word word = Word::Value;
    Failure failure = Failure::None;
    std::uint32_t order = 0;   // The how-manieth that is known.
    std::uint32_t leader = 0;  // The first one whose value is the same.
    std::uint32_t alike = 0;   // Of a leader: those that it leads, itself included.
    std::string_view bytes{};

    bool is_known() const noexcept { return phase == Phase::Answered || phase == Phase::Failed; }
    bool is_value() const noexcept { return phase == Phase::Answered && word == Word::Value; }
  };

  /// The copies of one datacenter.
  struct DatacenterVotes {
    std::uint32_t first = 0;
    std::uint32_t count = 0;
    std::optional<Answer> answer{};
  };

  bool is_one() const noexcept { return terms_.level == Consistency::DcOne; }
  bool is_each() const noexcept { return terms_.level == Consistency::DcEachSafeQuorum; }
  std::span<const Vote> votes_of(const DatacenterVotes& dc) const noexcept {
    return std::span(votes_).subspan(dc.first, dc.count);
  }
  DatacenterVotes& datacenter_of(std::uint32_t replica);
  void find_datacenters();
  void choose_first();
  void choose(std::uint32_t replica, bool is_forward);
  std::optional<std::uint32_t> successor_of(std::uint32_t replica);
  void learn(std::uint32_t replica, Phase phase);
  void fail(std::uint32_t replica, Failure failure);
  void replace(std::uint32_t replica);
  void note_refused_write();
  void join_alike(std::uint32_t replica);
  void decide(std::uint32_t replica);
  void decide_one(DatacenterVotes& dc);
  void decide_by_votes(DatacenterVotes& dc);
  Answer answer_apart(const DatacenterVotes& dc, std::uint32_t need);
  Answer answer_of(std::uint32_t replica, Rule rule) const;
  /// The first one known of `dc` that has given a value, or none.
  std::optional<std::uint32_t> first_known(const DatacenterVotes& dc, bool has_value) const;
  std::uint32_t told_error(const DatacenterVotes& dc) const;
  void settle();

  Terms terms_;
  std::vector<Replica> replicas_;
  std::vector<Vote> votes_;  // Beside replicas_.
  std::vector<DatacenterVotes> datacenters_;
  std::vector<Missed> missed_;
  std::optional<Answer> answer_;
  std::string composed_;       // A reply whose elements come from several copies.
  std::uint32_t known_ = 0;    // Votes that are known.
  std::uint32_t chosen_ = 0;   // Those that next_ask() has not given yet.
  std::uint32_t waiting_ = 0;  // Chosen or asked, and not known.
  bool is_timed_out_ = false;
  bool has_errors_ = false;  // Some store has answered with one.
};

}  // namespace kvferry::ring
