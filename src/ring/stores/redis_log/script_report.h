// ScriptReport: reads the reply of a script that RedisRecorder has wrapped.
//
// The reply is an array of a MessagePack log of the script's writes, then those replies to writes
// that are Lua tables, and then the script's result. The log is packed because a server spends much
// time on nested replies, and little on one string. The log is an array of these elements:
//
// - A PendingKeys value.
// - The number of the replies that are tables.
// - The published messages, each of three words, or false if there are none.
// - With PendingKeys::ReplaceCalls, the value in `kvf:pending`. Otherwise four elements per write:
//   1. The write's words, with small integers as numbers. A deletion of one key has only the key.
//   2. The old expiry time of the only key, or an array with one time for each word. False means
//      that the time is unknown.
//   3. The write's reply. False means a null, true means OK, and an empty array means the next of
//      the replies that are tables.
//   4. The result of the write's RedisProbe as a number or false, or an array with the results of
//      all four probes.
//
// Threads: Only the thread that runs the node's replication engine uses this code.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "ring/stores/redis_log/packed_reader.h"
#include "ring/stores/redis_log/redis_effects.h"
#include "ring/stores/redis_log/redis_recorder.h"

namespace kvferry::convergence {

/// Whether a script has listed the keys that it wrote in the Redis hash `kvf:pending`. ReplaceCalls
/// means that its write commands were too large to return, so the script's reply has only that list
/// of keys in their place.
enum class PendingKeys : std::uint8_t { None, Stored, ReplaceCalls };

class ScriptReport {
 public:
  /// Estimates how many keys the script with this reply has written, in a small part of the time
  /// that derive() takes. Returns 0 if `reply` does not come from the wrapper.
  std::size_t estimate_keys(std::string_view reply);
  /// Parses the reply of a client's script that the node has wrapped in Lua code to record its
  /// writes. Returns false if `reply` does not come from that wrapper. `reply` must stay valid
  /// while this object's other functions are used.
  bool read(std::string_view reply);
  /// Returns the reply that the client's script would have given without the node's Lua wrapper,
  /// preceded by a RESP3 push for each Pub/Sub message that the script has published (see
  /// LogRequest).
  std::string_view client_reply() const noexcept { return client_reply_; }
  bool has_pending_keys() const noexcept { return has_pending_keys_; }
  /// Passes each write that the script has made to `effects`. `declared` has the script's KEYS.
  void derive(RedisEffects& effects, std::span<const EffectKey> declared, std::int64_t unix_ms);

 private:
  /// Each take_*() function consumes the next element of the packed list of writes in `log_`.
  void take_messages();
  void take_command(std::string& out);
  void take_expiry();
  std::string_view take_reply();
  void add_guessed_keys(std::span<const EffectKey> declared);
  std::string_view take_probe(RedisProbe probe);

  PackedReader log_{{}};
  std::int64_t call_count_ = 0;
  std::vector<std::string_view> parts_;
  /// The array replies to the script's writes that take_reply() has not consumed yet.
  std::span<const std::string_view> tables_;
  std::string_view client_reply_;
  bool has_pending_keys_ = false;
  std::string with_messages_;
  /// The keys that followers must copy, if the script's writes were too large to report.
  std::vector<Record> copied_;

  // The remaining members are buffers for the write that derive() is processing.
  std::string command_;
  std::string reply_;
  std::string probe_;
  std::vector<std::string_view> words_;
  std::vector<Expiry> expiry_;
  std::vector<EffectKey> keys_;
};

}  // namespace kvferry::convergence
