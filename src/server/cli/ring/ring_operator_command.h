// `kvferry ring status`, `repair` and the other commands for a running node.
//
// Threads: the main thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace kvferry::cli {

inline constexpr std::string_view kRingOperatorUsage =
    "usage: kvferry ring status [--json] [--wait SECONDS] [ADDRESS]\n"
    "       kvferry ring repair|scrub|join [--no-wait] [ADDRESS]\n"
    "       kvferry ring leave [--split] [--force] [--no-wait] [ADDRESS]\n"
    "       kvferry ring force [--check] [--no-wait] [ADDRESS]\n"
    "       kvferry ring add|remove [--split] [--force] [--no-wait] [ADDRESS] NODE\n"
    "       kvferry ring failover [--force] [--no-wait] [ADDRESS] DATACENTER\n"
    "Operates a running node that has 'convergence: on'. ADDRESS is its console, stats_listen,\n"
    "by default 127.0.0.1:22222. NODE is HOST[:PORT], or HOST[:PORT]:RACK:DATACENTER[:TOKEN].\n"
    "  status     shows every member, and what to do next if the ring is not healthy\n"
    "  repair     compares the node's versions with every peer, and copies what is newer\n"
    "  scrub      compares the content of the node's keys with the other replicas\n"
    "  leave      hands the node's keys over, and takes it out of the ring\n"
    "  join       adds the node to the ring if necessary, and waits until it serves\n"
    "  add        makes a running node a member; one with the rack and token of an unreachable\n"
    "             member replaces that member\n"
    "  remove     takes an unreachable member out of the ring; NODE may be its name in status\n"
    "  failover   makes DATACENTER the ordering datacenter, and loses nothing\n"
    "  force      decides what the node cannot, and says what that keeps and discards:\n"
    "             - of two histories, it keeps that of this node\n"
    "             - a node that waits for missing members goes on without their data\n"
    "             - a node that doubts its store refills itself now, or keeps its data if no\n"
    "               other replica is better\n"
    "  --check    only says what force would do\n"
    "  --split    splits a range even if requests that clients are sending then fail\n"
    "  --force    goes ahead without the unreachable nodes; their last writes may be lost.\n"
    "             It implies --split, and skips the check that the new owners have room\n"
    "  --json     prints the node's report as JSON\n"
    "  --wait     makes status wait up to SECONDS until the next node may stop: the ring is\n"
    "             healthy, and all members have caught up and reach each other\n"
    "  --no-wait  returns once the node has accepted the command, without showing progress\n"
    "On the node's host, status needs no admin token, and the other commands find it by "
    "themselves\n"
    "for each account that can read the node's files. Elsewhere, use these options:\n"
    "  --token-file FILE  has the admin token\n"
    "  --cacert FILE      connects with TLS, and trusts the authority in FILE\n"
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
