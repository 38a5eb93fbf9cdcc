// `kvferry ring status`, `repair` and the other commands for a running node.
//
// Threads: the main thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace kvferry::cli {

inline constexpr std::string_view kRingOperatorUsage =
    "usage: kvferry ring status [--json] [ADDRESS]\n"
    "       kvferry ring repair|scrub|leave|join|force [--no-wait] ADDRESS\n"
    "       kvferry ring add [--force] [--no-wait] ADDRESS SEED\n"
    "       kvferry ring remove [--force] [--no-wait] ADDRESS NODE\n"
    "       kvferry ring failover [--force] [--no-wait] ADDRESS DATACENTER\n"
    "Operates a running node that has 'convergence: on'. ADDRESS is its stats_listen.\n"
    "  status     shows every member, its state, and how far it is behind (127.0.0.1:22222)\n"
    "  repair     compares the node's versions with every peer, and copies what is newer\n"
    "  scrub      compares the content of the node's keys with the other replicas\n"
    "  leave      hands the node's keys over, and takes it out of the ring\n"
    "  join       adds the node to the ring if necessary, and waits until it serves\n"
    "  force      ends a blocked recovery; acknowledged writes may be lost\n"
    "  add        makes the running node SEED, host:port:rack:datacenter:token, a member; with "
    "the\n"
    "             rack and token of an unreachable member, it replaces that member\n"
    "  remove     takes the unreachable member NODE, as status names it, out of the ring\n"
    "  failover   makes DATACENTER the ordering datacenter, and loses nothing\n"
    "  --force    goes ahead without the unreachable nodes; their last writes may be lost\n"
    "  --json     prints the node's report as JSON\n"
    "  --no-wait  returns once the node has accepted the command, without showing progress\n"
    "Exit status: 0 healthy or finished, 1 unhealthy or refused, 2 usage, 3 no report from the "
    "node.\n";

/// Whether the words after `kvferry ring` are one of these commands and not a list of files. If a
/// file has the name of the command, the words are a command only if an address follows.
bool is_ring_operator_command(const std::vector<std::string>& arguments);

/// Returns the exit status. is_ring_operator_command() must be true for `arguments`.
int run_ring_operator_command(const std::vector<std::string>& arguments);

/// Returns the command of `kvferry ring` that `word` resembles, or an empty text.
std::string_view suggest_ring_verb(std::string_view word);

}  // namespace kvferry::cli
