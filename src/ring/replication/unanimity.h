// Unanimity: a request while nothing has gone wrong: all who are to be asked can be, and all who
// have answered have given the same value. That needs one reply and a count, where a Quorum keeps a
// vote for each copy; with thousands of requests in flight those do not stay in the cache.
//
//   begin() -> agrees()... -> is_over()
//                  \-- anything else --> hand_over() to a Quorum, which goes on
//
// It has no rules of its own: unanimity_test.cc holds it to Quorum for every order of replies.
//
// Memory:    kept from one request to the next.
// Threads:   one user at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "ring/replication/quorum.h"

namespace kvferry::ring {

/// Keys with more copies, and longer replies, are left to a Quorum.
inline constexpr std::size_t kUnanimousCopiesMax = 9;
inline constexpr std::size_t kUnanimousReplyBytesMax = std::size_t{4} * 1024;

class Unanimity {
 public:
  /// As Quorum::begin(). False: this request needs a Quorum from its start.
  bool begin(const Quorum::Terms& terms, std::span<const Replica> replicas);

  /// Those of begin(), and which of them are to be asked at once, in which form.
  std::span<const Replica> replicas() const noexcept { return {replicas_.data(), count_}; }
  bool is_asked(std::uint32_t replica) const noexcept {
    return replica < voters_ || is_forward(replica);
  }
  bool is_forward(std::uint32_t replica) const noexcept {
    return replica >= voters_ && terms_.is_write &&
           replicas_[replica].datacenter != replicas_[replica - 1].datacenter;
  }

  /// Counts `value`, the whole reply of `replica` and no error. False, and nothing has changed: it
  /// is a matter for a Quorum.
  bool agrees(std::uint32_t replica, std::string_view value);

  /// Whether the client can be told reply().
  bool is_decided() const noexcept { return votes_ >= need_ && !awaits_own_rack_; }
  std::string_view reply() const noexcept { return reply_; }
  /// Everybody who was to be asked has answered.
  bool is_over() const noexcept { return heard_ == asked_; }

  /// Brings `quorum` to where this is, with everybody asked. It views reply() until it is over.
  void hand_over(Quorum& quorum) const;

 private:
  std::string reply_;
  Quorum::Terms terms_;
  std::uint8_t count_ = 0;
  std::uint8_t voters_ = 0;  // The first so many are asked, and their replies count.
  std::uint8_t asked_ = 0;   // Voters, and those who pass a write on.
  std::uint8_t need_ = 0;
  std::uint8_t votes_ = 0;
  std::uint8_t heard_ = 0;
  bool awaits_own_rack_ = false;
  std::array<std::uint8_t, kUnanimousCopiesMax> order_{};  // Of those that were heard.
  std::array<Replica, kUnanimousCopiesMax> replicas_;
};

}  // namespace kvferry::ring
