// Storage: a store, as one script uses it. No other client sees or changes the admitted keys until
// the script has ended, and the time stands still meanwhile.
//
// Threads: That of the script.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/protocol/redis_commands/command.h"
#include "core/protocol/resp/reply_writer.h"
#include "store/script/interpreter.h"

namespace kvferry::script {

/// All that a store keeps of a key.
struct Item {
  std::string_view value{};
  std::uint64_t cas = 0;
  std::int64_t expiry_ms = 0;  // A Unix time, or 0 if the item never expires.
  std::uint32_t client_flags = 0;
  // These belong to memcached's meta commands.
  bool is_base64_key = false;
  bool is_stale = false;
  bool was_won = false;

  friend bool operator==(const Item&, const Item&) = default;
};

class Storage {
 public:
  /// Precedes every use of `keys`, which may be any bytes. Returning false interrupts the script.
  virtual bool admit(const redis::Command& command, Words keys) = 0;
  /// Runs the command that was admitted last, as for a client. `reply` appends to `text`.
  virtual void run(Words words, resp::ReplyWriter& reply, const std::string& text) = 0;
  /// The value is valid until the next call. A key that the store cannot hold is absent.
  virtual std::optional<Item> find(std::string_view key) = 0;
  /// Brings a key back to what find() has returned earlier.
  virtual void restore(std::string_view key, const std::optional<Item>& item) = 0;

 protected:
  ~Storage() = default;
};

}  // namespace kvferry::script
