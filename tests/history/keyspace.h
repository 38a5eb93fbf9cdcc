// Keyspace: a model of one Redis database, with the replies of a real server.
//
// The commands are GET, MGET, EXISTS, SET [NX], MSET, DEL, GETDEL, INCR, APPEND, COPY ... REPLACE,
// RPUSH, LPOP, BLPOP of one key, [B]LMOVE ... LEFT RIGHT and LRANGE ... 0 -1. The model knows no
// errors, so a workload keeps its lists, its counters and its other strings in different keys.
//
// The model has no connections. `WATCH key name` begins a watch with a unique name, and the
// transaction that depends on it begins with `WATCHED key name`, which has no reply of its own.
#pragma once

#include <map>
#include <string>
#include <vector>

namespace kvferry::history {

using Command = std::vector<std::string>;
/// A string is a list of one element. No value is empty. "watches of KEY" lists the unbroken
/// watches.
using Keyspace = std::map<std::string, std::vector<std::string>>;

struct CommandKeys {
  std::vector<std::string> written{};  // The command may change these.
  std::vector<std::string> read{};     // It only reads these.
};

/// Whether the model has the command in this form. The other functions require that.
bool is_modelled(const Command& command);
CommandKeys keys_of(const Command& command);
/// Returns the replies in RESP2, or only a null array if a watch is broken.
std::string execute(Keyspace& keyspace, const std::vector<Command>& commands);

}  // namespace kvferry::history
