#include "protocol/redis_commands/command_help.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <string_view>

#include "protocol/redis_commands/command_table.h"

namespace kvferry::redis {
namespace {

struct Line {
  std::string_view name;  // As the command table has it.
  std::string_view arguments;
  std::string_view meaning;
};

/// In the order of their names.
constexpr Line kLines[] = {
    {"acl|cat", "[<category>]", "the categories of commands, or the commands of one"},
    {"acl|deluser", "<user> ...", "removes users"},
    {"acl|dryrun", "<user> <command> [<argument> ...]", "whether a user may run a command"},
    {"acl|genpass", "[<bits>]", "a random password"},
    {"acl|getuser", "<user>", "the rules of a user"},
    {"acl|help", "", "this text"},
    {"acl|list", "", "all users with their rules"},
    {"acl|load", "", "reads the file of users again"},
    {"acl|log", "[<count> | RESET]", "the latest refusals"},
    {"acl|save", "", "writes the file of users"},
    {"acl|setuser", "<user> [<rule> ...]", "changes or makes a user"},
    {"acl|users", "", "the names of all users"},
    {"acl|whoami", "", "the name of the user of this connection"},
    {"client|caching", "YES|NO", "whether the keys of the next command are tracked"},
    {"client|capa", "<capability> ...", "what the client understands"},
    {"client|getname", "", "the name of this connection"},
    {"client|getredir", "", "the client that is told of changed keys"},
    {"client|help", "", "this text"},
    {"client|id", "", "the number of this connection"},
    {"client|info", "", "what CLIENT LIST says of this connection"},
    {"client|kill",
     "<host:port> or ID, ADDR, LADDR, USER, TYPE, MAXAGE, IDLE, DB, NAME, LIB-NAME, LIB-VER, "
     "SKIPME with their values",
     "closes connections of this process"},
    {"client|list", "[TYPE <type> | ID <id> ...]", "a line for each connection to this process"},
    {"client|no-evict", "ON|OFF", "accepted, and without an effect"},
    {"client|no-touch", "ON|OFF", "accepted, and without an effect"},
    {"client|pause", "<milliseconds> [WRITE|ALL]",
     "lets requests of all clients wait, or writes alone"},
    {"client|reply", "ON|OFF|SKIP", "whether requests of this connection are answered"},
    {"client|setinfo", "LIB-NAME|LIB-VER <text>", "names the library that is used"},
    {"client|setname", "<name>", "names this connection"},
    {"client|tracking", "ON|OFF [<option> ...]", "tells clients of keys that change"},
    {"client|trackinginfo", "", "whether this connection is told of keys that change"},
    {"client|unblock", "<id> [TIMEOUT|ERROR]", "ends the wait of another client"},
    {"client|unpause", "", "ends a pause"},
    {"cluster|countkeysinslot", "<slot>", "how many keys are in a slot"},
    {"cluster|getkeysinslot", "<slot> <count>", "some keys of a slot"},
    {"cluster|help", "", "this text"},
    {"cluster|info", "", "the state of the cluster"},
    {"cluster|keyslot", "<key>", "the slot of a key"},
    {"cluster|links", "", "connections between nodes, of which there are none"},
    {"cluster|myid", "", "the id of this node"},
    {"cluster|myshardid", "", "the id of its shard"},
    {"cluster|nodes", "", "the nodes, a line for each"},
    {"cluster|replicas", "<id>", "replicas of a node, of which there are none"},
    {"cluster|shards", "", "the nodes and their slots"},
    {"cluster|slaves", "<id>", "the same as REPLICAS"},
    {"cluster|slots", "", "ranges of slots and their nodes"},
    {"command|count", "", "how many commands there are"},
    {"command|docs", "[<name> ...]",
     "since when there are commands, and to which group they belong"},
    {"command|getkeys", "<command> <argument> ...", "the keys of a request"},
    {"command|getkeysandflags", "<command> <argument> ...",
     "the keys of a request, and what becomes of them"},
    {"command|help", "", "this text"},
    {"command|info", "[<name> ...]", "counts of arguments, flags and places of keys of commands"},
    {"command|list", "[FILTERBY MODULE <name> | ACLCAT <category> | PATTERN <pattern>]",
     "the names of commands"},
    {"config|get", "<pattern> ...", "settings whose names fit, with their values"},
    {"config|help", "", "this text"},
    {"config|resetstat", "", "begins to count anew what INFO and LATENCY HISTOGRAM show"},
    {"config|rewrite", "", "refused: the configuration file belongs to you"},
    {"config|set", "<name> <value> ...", "changes settings until the next reload"},
    {"function|delete", "<library>", "removes a library from all servers"},
    {"function|dump", "", "all libraries as one value"},
    {"function|flush", "[ASYNC|SYNC]", "removes all libraries"},
    {"function|help", "", "this text"},
    {"function|kill", "", "ends a function that only reads"},
    {"function|list", "[LIBRARYNAME <pattern>] [WITHCODE]", "the libraries"},
    {"function|load", "[REPLACE] <code>", "gives a library to all servers"},
    {"function|restore", "<value> [FLUSH|APPEND|REPLACE]", "gives back what DUMP has told"},
    {"function|stats", "", "the function that runs now"},
    {"kvferry|admit", "<backend>", "lets a server get requests again"},
    {"kvferry|backend", "<backend> <command> [<argument> ...]", "asks one server"},
    {"kvferry|backends", "[<pool>]", "the servers and how they are"},
    {"kvferry|bigkeys", "[<pool>] [<count>]", "the keys with the largest requests or replies"},
    {"kvferry|config", "", "the configuration that is in force"},
    {"kvferry|drain", "<backend> [<seconds>]",
     "lets a server get no new requests; those that it has may end"},
    {"kvferry|eject", "<backend>", "lets a server get no requests, and closes its connections"},
    {"kvferry|explain", "<command> [<argument> ...]",
     "where a request would go, and why; nothing is sent"},
    {"kvferry|help", "", "this text"},
    {"kvferry|hotkeys", "[<pool>] [<count>]", "the most requested keys"},
    {"kvferry|lanes", "[<pool>]", "the connections to servers, by worker"},
    {"kvferry|pools", "", "the pools and how they are"},
    {"kvferry|reload", "", "reads the configuration again"},
    {"kvferry|topology", "<pool>", "the servers of a pool and their shares of the keys"},
    {"kvferry|version", "", "the version of kvferry"},
    {"latency|doctor", "", "a report about late requests"},
    {"latency|graph", "<event>", "a bar for each of the latest samples of an event"},
    {"latency|help", "", "this text"},
    {"latency|histogram", "[<command> ...]", "how many calls took how long"},
    {"latency|history", "<event>", "the samples of an event"},
    {"latency|latest", "", "the latest sample of each event"},
    {"latency|reset", "[<event> ...]", "forgets events"},
    {"memory|help", "", "this text"},
    {"memory|purge", "", "lets all servers give unused memory back"},
    {"memory|usage", "<key> [SAMPLES <count>]", "bytes that a key takes at its server"},
    {"module|help", "", "this text"},
    {"module|list", "", "the modules of a server"},
    {"object|encoding", "<key>", "how the value is kept"},
    {"object|freq", "<key>", "how often the key is used, as a logarithm"},
    {"object|help", "", "this text"},
    {"object|idletime", "<key>", "seconds since the key was used"},
    {"object|refcount", "<key>", "references to the value"},
    {"pubsub|channels", "[<pattern>]", "channels with subscribers"},
    {"pubsub|help", "", "this text"},
    {"pubsub|numpat", "", "how many patterns have subscribers"},
    {"pubsub|numsub", "[<channel> ...]", "how many subscribers channels have"},
    {"pubsub|shardchannels", "[<pattern>]", "shard channels with subscribers"},
    {"pubsub|shardnumsub", "[<channel> ...]", "how many subscribers shard channels have"},
    {"script|exists", "<sha1> ...", "whether all servers have these scripts"},
    {"script|flush", "[ASYNC|SYNC]", "removes all scripts"},
    {"script|help", "", "this text"},
    {"script|kill", "", "ends a script that only reads"},
    {"script|load", "<script>", "gives a script to all servers"},
    {"script|show", "<sha1>", "the text of a script"},
    {"slowlog|get", "[<count>]",
     "the latest slow requests (10; -1: all): id, time, microseconds, arguments, client, its name"},
    {"slowlog|help", "", "this text"},
    {"slowlog|len", "", "how many are kept"},
    {"slowlog|reset", "", "forgets them"},
    {"xgroup|create", "<key> <group> <id>|$ [MKSTREAM] [ENTRIESREAD <count>]",
     "makes a group of consumers"},
    {"xgroup|createconsumer", "<key> <group> <consumer>", "makes a consumer"},
    {"xgroup|delconsumer", "<key> <group> <consumer>", "removes a consumer"},
    {"xgroup|destroy", "<key> <group>", "removes a group"},
    {"xgroup|help", "", "this text"},
    {"xgroup|setid", "<key> <group> <id>|$ [ENTRIESREAD <count>]",
     "sets what a group was given last"},
    {"xinfo|consumers", "<key> <group>", "the consumers of a group"},
    {"xinfo|groups", "<key>", "the groups of a stream"},
    {"xinfo|help", "", "this text"},
    {"xinfo|stream", "<key> [FULL [COUNT <count>]]", "what is known of a stream"},
};
static_assert(std::ranges::is_sorted(kLines, {}, &Line::name));

void append_capitals(std::string_view word, std::string& text) {
  std::ranges::transform(word, std::back_inserter(text), [](char byte) {
    return byte >= 'a' && byte <= 'z' ? static_cast<char>(byte - 'a' + 'A') : byte;
  });
}

}  // namespace

void compose_help(const Command& container, resp::ReplyWriter& reply) {
  std::string prefix(container.name);
  prefix.push_back('|');
  const auto* const begin = std::ranges::lower_bound(kLines, prefix, {}, &Line::name);
  const auto* const end = std::find_if_not(
      begin, std::end(kLines), [&](const Line& line) { return line.name.starts_with(prefix); });
  reply.array(static_cast<std::uint64_t>(end - begin) + 1);
  std::string text;
  append_capitals(container.name, text);
  reply.simple(text.append(" <subcommand> [<argument> ...]. Subcommands are:"));
  std::for_each(begin, end, [&](const Line& line) {
    text.clear();
    append_capitals(line.name.substr(prefix.size()), text);
    text.append(line.arguments.empty() ? "" : " ").append(line.arguments);
    reply.simple(text.append(": ").append(line.meaning));
  });
}

}  // namespace kvferry::redis
