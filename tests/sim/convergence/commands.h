// The command language of the simulated stores. A value is a list of unique elements, each of which
// names the write that added it, so a value shows its own history.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "core/base/clock.h"
#include "ring/model/key_name.h"
#include "ring/model/version.h"

namespace kvferry::convergence::sim {

using Element = std::uint32_t;
using Elements = std::vector<Element>;

struct Content {
  Elements elements{};  // Empty if the key is absent.
  std::uint32_t salt = 0;

  static auto fields(auto& self) { return std::tie(self.elements, self.salt); }
  friend bool operator==(const Content&, const Content&) = default;
};

struct Entry {
  Version version{};
  Expiry expiry = kAbsent;
  Content content{};

  bool is_present() const noexcept { return expiry != kAbsent; }
  friend bool operator==(const Entry&, const Entry&) = default;
};

/// Overwrites reply with kOkReply, and the others with the Content of each key afterwards.
struct Command {
  enum class Kind : std::uint8_t {
    Get,
    Set,
    Delete,
    Append,
    AppendRandom,  // Also draws a new salt, so replicas cannot repeat it, like SPOP.
    AppendOpaque,  // Has no effect that a follower could apply, like some scripts.
    // History has no model of the following, which change nothing unless their condition holds.
    Create,  // Sets a key that is absent.
    Take,    // Deletes a key, and replies with the Content from before.
    Renew,   // Sets the expiry time of a key that is present.
    Move,    // Moves the first element of one key to the end of another.
    Copy,    // Does the same, but only reads the first key.
    // These two reply with kMissReply if all keys are absent, and otherwise as Take does.
    Pop,   // Removes the first element of the first key that has one.
    Peek,  // Only reads, like XREAD.
    // These two only describe a client's request, and no store sees them.
    Watch,
    Transaction,  // It has the keys of each of its parts in turn.
  };
  static constexpr Expiry kKeepExpiry = 0;

  Kind kind = Kind::Get;
  std::vector<std::string> keys{};
  Element element = 0;
  Expiry expiry = kKeepExpiry;
  std::uint32_t salt = 0;  // Replaces the value's salt unless it is 0.

  bool is_read() const noexcept { return kind == Kind::Get || kind == Kind::Peek; }
  bool is_blocking() const noexcept { return kind == Kind::Pop || kind == Kind::Peek; }
  bool is_overwrite() const noexcept { return kind == Kind::Set || kind == Kind::Delete; }
  bool is_append() const noexcept { return kind >= Kind::Append && kind <= Kind::AppendOpaque; }
  bool is_conditional() const noexcept { return kind >= Kind::Create; }
  bool writes(std::size_t key) const noexcept { return kind != Kind::Copy || key > 0; }
  bool needs_memory() const noexcept {
    return kind != Kind::Get && kind != Kind::Delete && kind != Kind::Take && kind != Kind::Renew &&
           !is_blocking();
  }

  static auto fields(auto& self) {
    return std::tie(self.kind, self.keys, self.element, self.expiry, self.salt);
  }
};

/// `entries` are those of the command's keys, and keep their versions. Returns the reply.
std::string run_command(const Command& command, std::span<Entry> entries);

/// What one store found and left when it ran a client's command.
struct Execution {
  std::int64_t unix_ms = 0;  // The true time.
  std::uint64_t number = 0;  // Counts the executions of all stores.
  std::vector<Entry> before{};
  std::vector<Entry> after{};
  std::string reply{};
  bool is_logged = false;        // The leader of a log has run it.
  std::optional<Stamp> epoch{};  // The store's last_flush(), in a run with flushes.

  bool has_changed() const { return before != after; }
};

/// How far the clock of a store may be ahead of the true time.
inline constexpr base::Millis kStoreClockErrorMax{60};

inline constexpr std::string_view kOkReply = "+OK\r\n";
inline constexpr std::string_view kMissReply = "*-1\r\n";
inline constexpr std::string_view kErrorReply = "-ERR rejected\r\n";

/// Only keys that contain this character get an expiry time that a run reaches.
inline constexpr char kVolatileMark = '~';

inline bool is_volatile(std::string_view key) noexcept {
  return key.find(kVolatileMark) != std::string_view::npos;
}

inline constexpr std::uint32_t kDatabases = 2;
/// In a run with several databases, the last digit of a key's tag chooses one.
inline std::string name_in_database(std::string_view key) {
  return key_name(static_cast<std::uint32_t>(key[key.find('}') - 1]) % kDatabases, key);
}

/// Keys with the same tag have the same owners, so one request may name them together.
inline std::string_view tag_of(std::string_view key) noexcept {
  return key.substr(0, key.find('}'));
}

}  // namespace kvferry::convergence::sim
