// Storage: a store, as one script uses it. No other client sees or changes the admitted keys until
// the script has ended, and the time stands still meanwhile.
//
// Keys are given by their names (core/base/store_keys.h), except within the words of a command.
//
// Threads: That of the script.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/protocol/redis_commands/command.h"
#include "core/protocol/resp/reply_writer.h"
#include "store/script/interpreter.h"
#include "store/script/item.h"

namespace kvferry::script {

class Storage {
 public:
  /// Precedes every use of `keys`. Returning false interrupts the script.
  virtual bool admit(const redis::Command& command, Words keys) = 0;
  /// Runs the command that was admitted last, as for a client. `reply` appends to `text`.
  virtual void run(Words words, std::uint32_t database, resp::ReplyWriter& reply,
                   const std::string& text) = 0;
  /// The value is valid until the next call.
  virtual std::optional<Item> find(std::string_view key) = 0;
  /// Returns the size of the key's value, or 0.
  virtual std::size_t value_bytes(std::string_view key) = 0;
  /// Returns how much the store holds before it evicts, or SIZE_MAX if it never does.
  virtual std::size_t capacity_bytes() const = 0;
  /// Brings a key back to what find() has returned earlier.
  virtual void restore(std::string_view key, const std::optional<Item>& item) = 0;

 protected:
  ~Storage() = default;
};

}  // namespace kvferry::script
