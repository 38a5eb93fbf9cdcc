#include "core/protocol/redis_commands/command_help.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "core/base/text.h"
#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::redis {
namespace {

struct Line {
  std::string_view name;  // As the command table has it.
  std::string_view arguments;
  std::string_view meaning;
};

/// In the order of their names.
constexpr Line kLines[] = {
    {"acl|cat", "[<category>]", "lists the categories, or the commands of one category"},
    {"acl|deluser", "<user> ...", "removes users"},
    {"acl|dryrun", "<user> <command> [<argument> ...]", "checks whether a user may run a command"},
    {"acl|genpass", "[<bits>]", "generates a random password"},
    {"acl|getuser", "<user>", "returns a user's rules"},
    {"acl|help", "", "this text"},
    {"acl|list", "", "lists all users with their rules"},
    {"acl|load", "", "reloads the ACL file"},
    {"acl|log", "[<count> | RESET]", "lists or clears the recent denials"},
    {"acl|save", "", "writes the ACL file"},
    {"acl|setuser", "<user> [<rule> ...]", "creates or modifies a user"},
    {"acl|users", "", "lists all user names"},
    {"acl|whoami", "", "returns this connection's user name"},
    {"client|caching", "YES|NO", "sets whether the next command's keys are tracked"},
    {"client|capa", "<capability> ...", "announces the client's capabilities"},
    {"client|getname", "", "returns this connection's name"},
    {"client|getredir", "", "returns the ID of the client that receives the invalidations"},
    {"client|help", "", "this text"},
    {"client|id", "", "returns this connection's ID"},
    {"client|info", "", "returns this connection's line of CLIENT LIST"},
    {"client|kill",
     "<host:port> or ID, ADDR, LADDR, USER, TYPE, MAXAGE, IDLE, DB, NAME, LIB-NAME, LIB-VER, "
     "SKIPME with their values",
     "closes connections of this process"},
    {"client|list", "[TYPE <type> | ID <id> ...]", "lists the connections to this process"},
    {"client|no-evict", "ON|OFF", "is accepted, but has no effect"},
    {"client|no-touch", "ON|OFF", "is accepted, but has no effect"},
    {"client|pause", "<milliseconds> [WRITE|ALL]", "suspends all requests, or only writes"},
    {"client|reply", "ON|OFF|SKIP", "sets whether this connection receives replies"},
    {"client|setinfo", "LIB-NAME|LIB-VER <text>", "sets the client library's name or version"},
    {"client|setname", "<name>", "names this connection"},
    {"client|tracking", "ON|OFF [<option> ...]",
     "enables or disables invalidations for client-side caching"},
    {"client|trackinginfo", "", "returns this connection's tracking settings"},
    {"client|unblock", "<id> [TIMEOUT|ERROR]", "ends another client's blocking command"},
    {"client|unpause", "", "ends CLIENT PAUSE"},
    {"cluster|countkeysinslot", "<slot>", "counts the keys in a slot"},
    {"cluster|getkeysinslot", "<slot> <count>", "lists keys in a slot"},
    {"cluster|help", "", "this text"},
    {"cluster|info", "", "returns the cluster's state"},
    {"cluster|keyslot", "<key>", "returns a key's hash slot"},
    {"cluster|links", "", "lists the cluster bus links (always empty)"},
    {"cluster|myid", "", "returns this node's ID"},
    {"cluster|myshardid", "", "returns this node's shard ID"},
    {"cluster|nodes", "", "lists the nodes"},
    {"cluster|replicas", "<id>", "lists a node's replicas (always empty)"},
    {"cluster|shards", "", "lists the shards with their slots and nodes"},
    {"cluster|slaves", "<id>", "is the same as REPLICAS"},
    {"cluster|slots", "", "lists the slot ranges with their nodes"},
    {"command|count", "", "counts the commands"},
    {"command|docs", "[<name> ...]", "returns each command's first version and group"},
    {"command|getkeys", "<command> <argument> ...", "returns a request's keys"},
    {"command|getkeysandflags", "<command> <argument> ...",
     "returns a request's keys with their access flags"},
    {"command|help", "", "this text"},
    {"command|info", "[<name> ...]", "returns each command's arity, flags and key positions"},
    {"command|list", "[FILTERBY MODULE <name> | ACLCAT <category> | PATTERN <pattern>]",
     "lists command names"},
    {"config|get", "<pattern> ...", "returns the matching settings and their values"},
    {"config|help", "", "this text"},
    {"config|resetstat", "", "resets the statistics of INFO and LATENCY HISTOGRAM"},
    {"config|rewrite", "", "is refused; edit the configuration file instead"},
    {"config|set", "<name> <value> ...", "changes settings until the next reload"},
    {"function|delete", "<library>", "removes a library from all servers"},
    {"function|dump", "", "serializes all libraries"},
    {"function|flush", "[ASYNC|SYNC]", "removes all libraries"},
    {"function|help", "", "this text"},
    {"function|kill", "", "stops a running function that has not written"},
    {"function|list", "[LIBRARYNAME <pattern>] [WITHCODE]", "lists the libraries"},
    {"function|load", "[REPLACE] <code>", "loads a library on all servers"},
    {"function|restore", "<value> [FLUSH|APPEND|REPLACE]",
     "restores libraries from the result of DUMP"},
    {"function|stats", "", "describes the running function"},
    {"kvferry|admit", "<backend>", "resumes sending requests to a backend"},
    {"kvferry|backend", "<backend> <command> [<argument> ...]", "sends a command to one backend"},
    {"kvferry|backends", "[<pool>]", "lists the backends and their health"},
    {"kvferry|bigkeys", "[<pool>] [<count>]",
     "lists the keys with the largest requests or replies"},
    {"kvferry|config", "", "returns the active configuration"},
    {"kvferry|drain", "<backend> [<seconds>]",
     "stops new requests to a backend, and lets pending ones finish"},
    {"kvferry|eject", "<backend>", "stops all requests to a backend, and closes its connections"},
    {"kvferry|explain", "<command> [<argument> ...]",
     "shows how a request would be routed, without sending it"},
    {"kvferry|help", "", "this text"},
    {"kvferry|hotkeys", "[<pool>] [<count>]", "lists the most requested keys"},
    {"kvferry|lanes", "[<pool>]", "lists each worker's backend connections"},
    {"kvferry|pools", "", "lists the pools and their health"},
    {"kvferry|reload", "", "reloads the configuration"},
    {"kvferry|topology", "<pool>", "lists a pool's backends and their shares of the keys"},
    {"kvferry|version", "", "returns kvferry's version"},
    {"latency|doctor", "", "returns a latency report"},
    {"latency|graph", "<event>", "draws an event's recent samples"},
    {"latency|help", "", "this text"},
    {"latency|histogram", "[<command> ...]", "returns each command's latency histogram"},
    {"latency|history", "<event>", "lists an event's samples"},
    {"latency|latest", "", "returns each event's latest sample"},
    {"latency|reset", "[<event> ...]", "clears the samples of events"},
    {"memory|help", "", "this text"},
    {"memory|purge", "", "asks all servers to release unused memory"},
    {"memory|usage", "<key> [SAMPLES <count>]", "returns the bytes that a key uses on its server"},
    {"module|help", "", "this text"},
    {"module|list", "", "lists one server's modules"},
    {"object|encoding", "<key>", "returns the value's internal encoding"},
    {"object|freq", "<key>", "returns the key's logarithmic access frequency"},
    {"object|help", "", "this text"},
    {"object|idletime", "<key>", "returns the seconds since the key's last access"},
    {"object|refcount", "<key>", "returns the value's reference count"},
    {"pubsub|channels", "[<pattern>]", "lists the channels that have subscribers"},
    {"pubsub|help", "", "this text"},
    {"pubsub|numpat", "", "counts the patterns that have subscribers"},
    {"pubsub|numsub", "[<channel> ...]", "counts each channel's subscribers"},
    {"pubsub|shardchannels", "[<pattern>]", "lists the shard channels that have subscribers"},
    {"pubsub|shardnumsub", "[<channel> ...]", "counts each shard channel's subscribers"},
    {"script|exists", "<sha1> ...", "checks whether all servers have these scripts"},
    {"script|flush", "[ASYNC|SYNC]", "removes all scripts"},
    {"script|help", "", "this text"},
    {"script|kill", "", "stops a running script that has not written"},
    {"script|load", "<script>", "loads a script on all servers"},
    {"script|show", "<sha1>", "returns a script's source"},
    {"slowlog|get", "[<count>]",
     "lists slow requests (default 10, -1 for all): ID, time, microseconds, arguments, client, "
     "name"},
    {"slowlog|help", "", "this text"},
    {"slowlog|len", "", "counts the slow log's entries"},
    {"slowlog|reset", "", "clears the slow log"},
    {"xgroup|create", "<key> <group> <id>|$ [MKSTREAM] [ENTRIESREAD <count>]",
     "creates a consumer group"},
    {"xgroup|createconsumer", "<key> <group> <consumer>", "creates a consumer"},
    {"xgroup|delconsumer", "<key> <group> <consumer>", "removes a consumer"},
    {"xgroup|destroy", "<key> <group>", "removes a group"},
    {"xgroup|help", "", "this text"},
    {"xgroup|setid", "<key> <group> <id>|$ [ENTRIESREAD <count>]",
     "sets a group's last delivered ID"},
    {"xinfo|consumers", "<key> <group>", "lists a group's consumers"},
    {"xinfo|groups", "<key>", "lists a stream's consumer groups"},
    {"xinfo|help", "", "this text"},
    {"xinfo|stream", "<key> [FULL [COUNT <count>]]", "describes a stream"},
};
static_assert(std::ranges::is_sorted(kLines, {}, &Line::name));

}  // namespace

void compose_help(const Command& container, resp::ReplyWriter& reply) {
  std::string prefix(container.name);
  prefix.push_back('|');
  const auto* const begin = std::ranges::lower_bound(kLines, prefix, {}, &Line::name);
  const auto* const end = std::find_if_not(
      begin, std::end(kLines), [&](const Line& line) { return line.name.starts_with(prefix); });
  reply.array(static_cast<std::uint64_t>(end - begin) + 1);
  std::string text = base::upper_case(container.name);
  reply.simple(text.append(" <subcommand> [<argument> ...]. Subcommands are:"));
  std::for_each(begin, end, [&](const Line& line) {
    text = base::upper_case(line.name.substr(prefix.size()));
    text.append(line.arguments.empty() ? "" : " ").append(line.arguments);
    reply.simple(text.append(": ").append(line.meaning));
  });
}

}  // namespace kvferry::redis
