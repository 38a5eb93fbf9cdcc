// What a range's log carries: batches of requests, their replies, and their effects.
//
// Each is a string of encoded elements (codec.h), one after the other. The elements are views into
// that string, so a reader that reuses one element allocates nothing for each request.
//
// Threads: plain values.
#pragma once

#include <cstdint>
#include <string_view>
#include <tuple>
#include <vector>

#include "ring/model/codec.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

/// One client request. Its reply is encoded as a string. The reply of a script may begin with one
/// RESP3 push of three bulk strings for each PUBLISH or SPUBLISH that it has called: the command,
/// the channel and the message. The coordinator removes those, and publishes them.
struct LogRequest {
  enum class Kind : std::uint8_t {
    Read,
    Overwrite,  // Has one key, does not depend on its old value, and cannot fail for its arguments.
    Update,     // Any other write.
    // No store sees the following kinds, which compound.h describes.
    Transaction,
    Watch,
    Attempt,
  };

  Kind kind = Kind::Read;
  /// Names as in key_name.h: at least one, all different. A command without keys has a stand-in,
  /// which only selects the range, the server and the database.
  std::vector<std::string_view> keys{};
  std::string_view command{};  // The whole request, in the store's protocol.
  /// It continues the transaction of the request before it. A store that refuses a part of a
  /// transaction in advance runs none, and answers each part with an error that begins -EXECABORT.
  bool is_joined = false;
  /// A Redis server should answer in RESP3. Other stores may ignore it, and it needs protocol 3.
  bool wants_resp3 = false;

  static auto fields(auto& self) {
    return std::tuple_cat(std::tie(self.kind, self.keys, self.command),
                          std::tuple(FlagPair{self.is_joined, self.wants_resp3}));
  }
};

/// A key as the leader found it just before an effect.
struct EffectKey {
  std::string_view name{};
  Version version{};
  Expiry expiry = kPersistent;  // kAbsent if it had no value. An Overwrite need not look.
  bool is_written = true;       // It gets the entry's version. Otherwise the effect only reads it.

  static auto fields(auto& self) {
    return std::tie(self.name, self.version, self.expiry, self.is_written);
  }
};

/// A change that has the same result on every replica whose keys are as the leader found them.
struct Effect {
  enum class Kind : std::uint8_t {
    Overwrite,    // It has one key, whose old value and expiry do not matter.
    KeepsExpiry,  // It has one key, which cannot outlive its expiry time from before.
    Update,
    Opaque,  // No command repeats it, so followers copy the written keys. No store applies it.
  };

  Kind kind = Kind::Update;
  std::vector<EffectKey> keys{};
  /// One command in the store's protocol, whose expiry times are absolute and follow the ring's
  /// clock. If it is empty, the effect only sets versions.
  std::string_view command{};
  std::string_view note{};  // What else the stores of a ring must share, such as a CAS value.

  static auto fields(auto& self) { return std::tie(self.kind, self.keys, self.command, self.note); }
};

/// Decodes each element of `bytes` into `element` and calls `visit()`. Returns false, possibly
/// after some calls, if `bytes` is malformed.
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
