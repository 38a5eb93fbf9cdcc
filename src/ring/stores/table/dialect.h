// Dialect: the commands with which a TableStore handles plain items, in one protocol.
// A TableStore keeps a ring node's data in a server, and the versions of its keys in the node's
// memory.
//
// A function that appends to `out` appends one command unless it returns their number. It takes a
// key by its name, and writes the plain key.
//
// Threads: the dialects have no state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "ring/model/store.h"
#include "ring/stores/channel.h"

namespace kvferry::convergence {

/// What a store has for a key.
struct Probed {
  Expiry expiry = kAbsent;
  bool is_expiry_rough = false;  // `expiry` is the remaining time, known to whole seconds.
  std::uint32_t flags = 0;
  std::string_view bytes{};  // A view into the replies.
};

/// What a dialect has to remember about a client's command until its reply arrives.
struct CommandNotes {
  bool may_change_item = false;  // It does so if it succeeds.
  bool may_create_item = false;  // A meta command that creates the item that it misses.
  bool returns_cas = false;
  bool matches_cas = false;     // It has a CAS condition, which holds.
  bool is_checked_cas = false;  // It passed the CAS check, and was sent as a replacement.
  bool shows_presence = false;  // The reply is enough for is_hit().
};

/// Only a peer can send a malformed Redis command.
inline constexpr std::string_view kMalformedCommandError =
    "-ERR kvferry: the command is malformed\r\n";

inline std::string redis_error_line(std::string_view text) {
  return std::string("-").append(text).append("\r\n");
}

inline bool reports_full_store(std::string_view reply) noexcept {
  return reply.starts_with("-OOM ") || reply.starts_with("SERVER_ERROR out of memory");
}

enum class Refusal : std::uint8_t { TableFull, BadKey };

class Dialect {
 public:
  /// The other functions take only keys for which this holds.
  virtual bool can_store(std::string_view key) const = 0;
  virtual bool is_error(std::string_view reply) const = 0;
  /// Returns a whole error reply.
  virtual std::string_view error_of(Refusal refusal) const = 0;

  /// Makes the next commands to a channel run in `database`. It adds no command.
  virtual void append_database(std::string& /*out*/, std::uint32_t /*database*/) const {}
  /// Appends the commands that ask for a key's presence and expiry, and with `with_value` its
  /// value.
  virtual std::size_t append_probe(std::string& out, std::string_view key,
                                   bool with_value) const = 0;
  /// Removes the probe's replies. Returns nothing if they are not what was asked for.
  virtual std::optional<Probed> take_probe(Replies& replies, bool with_value) const = 0;
  virtual void append_set(std::string& out, std::string_view key, const Probed& item) const = 0;
  virtual void append_delete(std::string& out, std::string_view key) const = 0;
  virtual void append_expiry(std::string& out, std::string_view key, Expiry expiry) const = 0;

  /// Appends a client's command, with its CAS condition decided against `cas`. Without `cas`, the
  /// condition fails. Returns the error reply to a malformed command, and otherwise "".
  virtual std::string_view append_client_command(std::string& out, std::string_view command,
                                                 std::optional<std::uint64_t> cas,
                                                 CommandNotes& notes) const = 0;
  /// Whether `reply` shows that the key exists. It requires CommandNotes::shows_presence.
  virtual bool is_hit(std::string_view reply) const = 0;
  virtual bool has_changed_item(const CommandNotes& notes, std::string_view reply) const = 0;
  /// Returns the reply for the client, which shows `cas` instead of the store's own CAS value.
  virtual std::string client_reply(const CommandNotes& notes, std::string_view reply,
                                   std::uint64_t cas) const = 0;

 protected:
  ~Dialect() = default;
};

const Dialect& memcached_dialect() noexcept;
/// The part of Redis's commands that the embedded store has.
const Dialect& embedded_redis_dialect() noexcept;

/// Dialect::client_reply() without an allocation. The result may point into `reply` or `scratch`.
std::string_view memcached_client_reply(const CommandNotes& notes, std::string_view reply,
                                        std::uint64_t cas, std::string& scratch);
/// Whether `reply` grants a memcached client the right to fill or refresh the item.
bool has_won_lease(std::string_view reply) noexcept;
/// Appends a command that takes this right, for an item that it `creates` or for a present one.
void append_memcached_lease(std::string& out, std::string_view key, bool creates, Expiry expiry);
/// Appends a command that adds `part` to one end of a value.
void append_memcached_join(std::string& out, std::string_view key, std::string_view part,
                           bool prepends);

/// Whether memcached's text protocol can carry `key` only in base64.
bool needs_base64(std::string_view key) noexcept;
std::string base64_of(std::string_view key);

}  // namespace kvferry::convergence
