// The contents of a range's replicated log: batches of client requests, their replies, and their
// effects. An effect is the change that a request made on the leader, in a form that followers can
// repeat.
//
// A batch is a string of encoded elements (codec.h), one after the other. A decoded element points
// into that string, so a reader that reuses one element allocates nothing for each request.
//
// Threads: These are plain values without shared state, so any thread may use them.
#pragma once

#include <cstdint>
#include <string_view>
#include <tuple>
#include <vector>

#include "ring/model/codec.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

/// One client request in a batch. The request's reply is encoded as a string.
///
/// The reply of a script may begin with one RESP3 push for each PUBLISH or SPUBLISH that the script
/// has called. A push has three bulk strings: the command, the channel and the message. The node
/// that serves the client removes these pushes from the reply, and publishes the messages.
struct LogRequest {
  enum class Kind : std::uint8_t {
    Read,
    /// A write such as SET or DEL, which has one key, does not depend on the key's old value, and
    /// cannot fail because of its arguments.
    Overwrite,
    Update,  // Any write that is not an Overwrite, such as INCR or LPUSH.
    // The following kinds never reach a store, because the leader first turns them into plain
    // requests. compound.h describes them.
    Transaction,
    Watch,
    Attempt,
  };

  Kind kind = Kind::Read;
  /// The names of the request's keys, which include the database number (key_name.h). There is at
  /// least one name, and no name appears twice. A command without keys gets a placeholder key,
  /// which only selects the range, the server and the database.
  std::vector<std::string_view> keys{};
  /// The client's whole request, in RESP2 or in memcached's text protocol.
  std::string_view command{};
  /// Whether this request belongs to the same transaction as the request before it. If a store
  /// refuses one command of a transaction before running it, the store runs none of the commands,
  /// and answers each with an error that begins with -EXECABORT.
  bool is_joined = false;
  /// Whether a Redis server should reply in RESP3. Other stores may ignore the flag.
  bool wants_resp3 = false;

  static auto fields(auto& self) {
    return std::tuple_cat(std::tie(self.kind, self.keys, self.command),
                          std::tuple(FlagPair{self.is_joined, self.wants_resp3}));
  }
};

/// The version and expiry time that a key had on the leader just before a write. A follower
/// compares them with its own key, to check that repeating the write gives the same result.
struct EffectKey {
  std::string_view name{};
  Version version{};
  /// The key's expiry time on the leader before the write, or kAbsent if the key did not exist. For
  /// an Overwrite, such as SET, the field may be inaccurate, because the leader need not look it
  /// up.
  Expiry expiry = kPersistent;
  /// If true, the key gets the version of the log entry. If false, the command only reads the key.
  bool is_written = true;

  static auto fields(auto& self) {
    return std::tie(self.name, self.version, self.expiry, self.is_written);
  }
};

/// The change that a request made on the leader, such as an SREM for an SPOP. It has the same
/// result on every replica whose keys are in the state that `keys` describes.
struct Effect {
  enum class Kind : std::uint8_t {
    Overwrite,  // The effect writes one key, whose old value and expiry time do not matter.
    /// The command changes one key, and neither removes nor postpones that key's expiry time.
    KeepsExpiry,
    Update,
    /// No command can repeat the change, so followers copy the written keys from the leader. Such
    /// an effect is never passed to a store.
    Opaque,
  };

  Kind kind = Kind::Update;
  std::vector<EffectKey> keys{};
  /// One Redis or memcached command that repeats the change. Its expiry times are absolute, by the
  /// clock that the ring's members share. If the command is empty, the effect only sets the keys'
  /// versions.
  std::string_view command{};
  /// Further data that must be equal in all replicas' stores, such as a memcached CAS value.
  std::string_view note{};

  static auto fields(auto& self) { return std::tie(self.kind, self.keys, self.command, self.note); }
};

/// Decodes the elements of `bytes` one by one into `element`, and calls `visit()` after each.
/// Returns false, possibly after some calls, if `bytes` is malformed.
template <typename Element, typename Visit>
bool for_each_in(std::string_view bytes, Element& element, Visit visit) {
  for (Decoder decoder(bytes); !decoder.rest().empty();) {
    if (!decoder.get(element)) {
      return false;
    }
    visit();
  }
  return true;
}

}  // namespace kvferry::convergence
