// Implements digest_redis_keys_in_pieces(), which hashes large values without blocking the server.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "core/protocol/resp/request_writer.h"
#include "ring/stores/redis/redis_digest.h"
#include "ring/stores/redis/redis_scripts.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/values.h"

namespace kvferry::convergence {
namespace {

/// One command reads at most this many elements, except from a very long list. If the elements
/// suddenly become larger, a round trip can exceed kPieceBytes by this many elements.
constexpr std::uint64_t kDigestStepElementsMax = 64;

/// What lua/digest_pieces.lua reports about a key that is not a short string. The default values
/// make the caller read the key whole, in a request of its own.
struct DigestVisit {
  std::string_view type{};
  std::int64_t memory_bytes = kPieceBytes;
  std::int64_t length = -1;
  std::string_view position{};
  std::vector<std::string_view> pieces{};

  static DigestVisit of(std::string_view reply) {
    DigestVisit visit;
    resp::ReplyCursor cursor(reply);
    std::int64_t count = 0;
    std::string_view pieces;
    const bool is_sound = cursor.array(count) && cursor.text(visit.type) &&
                          cursor.integer(visit.memory_bytes) && cursor.integer(visit.length) &&
                          cursor.text(visit.position) && cursor.value(pieces) &&
                          resp::split_array(pieces, visit.pieces);
    return is_sound ? visit : DigestVisit{};
  }
};

/// Computes the digests of the keys in order, with one round trip outstanding. The keys that the
/// Lua script cannot read in pieces are read whole at the end.
class PieceReading : public std::enable_shared_from_this<PieceReading> {
 public:
  PieceReading(RedisLink& link, RedisReads& reads, std::span<const std::string> keys,
               Store::Done<Inspection> done)
      : link_(link),
        reads_(reads),
        keys_(keys.begin(), keys.end()),
        states_(keys.size()),
        done_(std::move(done)) {}

  /// Requests the next pieces, starting at the key with index `next_`. That key must exist in
  /// `keys_`.
  void read_pieces() {
    const std::uint32_t database = database_of(keys_[next_]);
    std::size_t end = next_ + 1;
    while (!begun_ && end < keys_.size() && database_of(keys_[end]) == database) {
      ++end;
    }
    const auto keys = std::span(keys_).subspan(next_, end - next_);
    append_commands(reads_.commands_in(database, keys.size() + 1), keys);
    reads_.query(keys, begun_ ? begun_->extra_time : base::Millis(0),
                 [self = shared_from_this()](std::span<const Version> versions, Replies replies) {
                   self->on_pieces(versions, replies);
                 });
  }

 private:
  /// The progress on a key that takes several round trips, with the version, type and length that
  /// the key had at its first piece.
  struct Begun {
    Version version;
    std::string type;
    std::int64_t length;
    // The addition to each round trip's timeout, in case the value has large elements.
    base::Millis extra_time;
    PieceDigest digest;
    std::string position{};
  };
  struct WholeKey {
    std::size_t index;
    std::int64_t memory_bytes;
  };

  /// Appends PEXPIRETIME for each key, and then the script that reads the pieces. The script cannot
  /// report the expiry times itself, because Lua rounds large integers.
  void append_commands(std::string& out, std::span<const std::string> keys) const {
    const Decimal count(keys.size());
    std::vector<std::string_view> words = {"EVAL", kDigestPiecesScript, count.text()};
    for (const std::string& key : keys) {
      append_command(out, {"PEXPIRETIME", words.emplace_back(plain_key_of(key))});
    }
    const Decimal budget(kPieceBytes);
    const Decimal memory_max(kDigestedMemoryBytesMax);
    const Decimal step_max(kDigestStepElementsMax);
    words.push_back(begun_ ? begun_->position : std::string_view());
    words.push_back(begun_ ? begun_->type : std::string_view());
    words.insert(words.end(), {budget.text(), memory_max.text(), step_max.text()});
    resp::append_request(words, out);
  }

  void on_pieces(std::span<const Version> versions, Replies replies) {
    if (!link_.accept_outages(replies)) {
      done_({});
      return;
    }
    std::vector<std::string_view> visits;
    if (!resp::split_array(replies.all.back(), visits) || visits.empty()) {
      visits.assign(1, {});
    }
    visits.resize(std::min(visits.size(), versions.size()));
    for (std::size_t i = 0; i < visits.size() && (i == 0 || !begun_); ++i) {
      states_[next_] = {.version = versions[i],
                        .expiry = resp::integer_of(replies.all[i]).value_or(kPersistent)};
      if (take_visit(visits[i], states_[next_])) {
        begun_.reset();
        ++next_;
      }
    }
    if (next_ < keys_.size()) {
      read_pieces();
    } else {
      read_whole_keys();
    }
  }

  /// Adds the script's reply for one key to the key's digest. Returns whether the key needs no
  /// further piece.
  bool take_visit(std::string_view reply, KeyState& state) {
    if (const auto short_string = resp::bulk_of(reply); short_string && state.is_present()) {
      state.digest = string_digest(*short_string, 0);
      return true;
    }
    const DigestVisit visit = DigestVisit::of(reply);
    if (!state.is_present() || visit.type == "none") {
      state.expiry = kAbsent;
      return true;
    }
    if (visit.length < 0) {
      whole_keys_.push_back({next_, visit.memory_bytes});
      return true;
    }
    if (!begun_) {
      const auto length = static_cast<std::uint64_t>(visit.length);
      const std::uint64_t step_bytes = static_cast<std::uint64_t>(visit.memory_bytes) /
                                       std::max<std::uint64_t>(length / kDigestStepElementsMax, 1);
      begun_ = {state.version, std::string(visit.type), visit.length,
                backend::time_for_bytes(step_bytes), PieceDigest(visit.type, length)};
    } else if (state.version != begun_->version || visit.type != begun_->type ||
               (visit.length != begun_->length && visit.type != kExpiringHashType)) {
      return true;
    }
    for (const std::string_view piece : visit.pieces) {
      begun_->digest.add(piece);
    }
    begun_->position = visit.position;
    if (visit.position.empty()) {
      state.digest = begun_->digest.finish();
      state.metadata = begun_->digest.metadata();
    }
    return visit.position.empty();
  }

  /// Reads the keys in `whole_keys_`, which the script could not read in pieces. Each request takes
  /// as many keys as fit into kPieceBytes, but at least one.
  void read_whole_keys() {
    std::vector<std::string> keys;
    std::vector<std::size_t> indexes;
    for (std::int64_t room = kPieceBytes; !whole_keys_.empty(); whole_keys_.pop_back()) {
      room -= whole_keys_.back().memory_bytes;
      if (room < 0 && !keys.empty()) {
        break;
      }
      keys.push_back(keys_[indexes.emplace_back(whole_keys_.back().index)]);
    }
    if (keys.empty()) {
      done_({.outcome = StoreOutcome::Done, .keys = std::move(states_)});
      return;
    }
    digest_redis_keys(link_, reads_, keys,
                      [this, self = shared_from_this(), indexes](Inspection&& found) {
                        if (found.outcome != StoreOutcome::Done) {
                          done_(std::move(found));
                          return;
                        }
                        for (std::size_t i = 0; i < indexes.size(); ++i) {
                          states_[indexes[i]] = found.keys[i];
                        }
                        read_whole_keys();
                      });
  }

  RedisLink& link_;
  RedisReads& reads_;
  const std::vector<std::string> keys_;
  std::vector<KeyState> states_;
  Store::Done<Inspection> done_;
  std::size_t next_ = 0;
  std::optional<Begun> begun_;
  std::vector<WholeKey> whole_keys_;
};

}  // namespace

void digest_redis_keys_in_pieces(RedisLink& link, RedisReads& reads,
                                 std::span<const std::string> keys, Store::Done<Inspection> done) {
  if (keys.empty()) {
    digest_redis_keys(link, reads, keys, std::move(done));
  } else {
    std::make_shared<PieceReading>(link, reads, keys, std::move(done))->read_pieces();
  }
}

}  // namespace kvferry::convergence
