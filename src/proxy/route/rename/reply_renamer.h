// ReplyRenamer gives a Redis reply the client's names for the keys and channels that it repeats
// from its request.
//
// It translates the reply in pieces of any size, and holds back only a name or an error line. A
// reply of any size therefore passes, so an element that the server has popped is never dropped for
// lack of memory. Bytes of an unexpected form pass unchanged.
//
// Source:  The replies of Redis 6.2 to 8.8, in RESP2 and RESP3.
// Threads: One worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/call/call.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/reply_scanner.h"
#include "proxy/route/rename/renaming.h"

namespace kvferry::route {

/// Returns whether the reply to `command`, or its error, can repeat a key or a channel of the
/// request.
bool reply_names_keys(const redis::Command& command);

class ReplyRenamer {
 public:
  /// What a value of a reply is.
  enum class Role : std::uint8_t {
    Data,
    Name,
    ForeignCount,  // The subscribers of a channel that belongs to another route.
    Error,
    Transaction,  // An array with the reply to each command.
    Named,        // An array that begins with a name.
    Streams,      // An array of Named values in RESP2, and Pairs in RESP3.
    Pairs,        // Names and values in turn.
    DataOrError,  // Only an error has a name.
  };

  /// The reply is that of one command, or with `is_transaction` that of EXEC.
  explicit ReplyRenamer(bool is_transaction) : is_transaction_(is_transaction) {}

  /// Notes the next command, as the client has sent it.
  void expect(const Renaming& renaming, const redis::Request& request);
  /// Returns whether the reply can have a name to translate.
  bool has_names() const { return !commands_.empty(); }
  /// Appends the translation of the next bytes of the reply to `out`.
  void translate(std::string_view bytes, std::string& out);

 private:
  struct Name {
    std::string of_client;
    std::string of_server;
    bool is_foreign = false;
  };
  struct Command {
    std::size_t number;  // Its index in the transaction.
    Role role;
    std::vector<Name> names;  // In the order of the request.
  };
  /// An aggregate that has begun.
  struct Level {
    Role role = Role::Data;
    std::int64_t size = 0;
    std::int64_t next = 0;
  };
  enum class Step : std::uint8_t { Between, Header, Value, Rest };

  void begin_value(char type);
  Role next_role();
  Role begin_command(std::size_t number);
  std::size_t take_header(std::string_view bytes, std::string& out);
  std::size_t take_value(std::string_view bytes, std::string& out);
  void write_name(std::string& out);
  void write_error(std::string& out);

  bool is_transaction_;
  std::size_t expected_count_ = 0;
  std::vector<Command> commands_;  // Only those whose replies can have a name to translate.
  std::size_t begun_commands_ = 0;
  std::size_t next_name_ = 0;  // Of the current command.
  bool is_name_foreign_ = false;
  bool has_begun_ = false;
  Step step_ = Step::Between;
  Role role_ = Role::Data;     // Of the current value.
  std::vector<Level> levels_;  // The roles nest at most three deep.
  resp::ReplyScanner scanner_;
  std::string held_;  // The bytes so far of a header, a name or an error.
};

/// Lets `renamer` translate the reply to `call` on its way to the present sink. It needs nothing
/// else, so the reply may arrive after the route has been destroyed.
void rename_reply(call::Call& call, ReplyRenamer&& renamer);

}  // namespace kvferry::route
