// `kvferry ring init` writes the files of every node of a new or changed ring.
//
// Threads: the main thread.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace kvferry::cli {

inline constexpr std::string_view kRingInitUsage =
    "usage: kvferry ring init [OPTION]... HOST[:PORT]:RACK:DATACENTER...\n"
    "Writes a directory of checked files for each host. Each rack holds one replica of every key.\n"
    "PORT is for the other nodes (8101), and clients use the next four.\n"
    "The ring gets passwords and TLS between its nodes, unless all hosts are loopback addresses.\n"
    "  --out DIR      where to write; it must be empty or new (ring)\n"
    "  --store KIND   managed (the default), durable, memory, redis[:PORT] or memcached[:PORT];\n"
    "                 with managed, each node runs Valkey or Redis, and has all data types\n"
    "  --open         leaves out the passwords and that TLS, so any host may use the keys;\n"
    "                 a memcached ring needs it, and keeps the TLS\n"
    "  --tls          makes an authority and certificates for TLS between the nodes\n"
    "  --client-tls   does the same for TLS from clients, and to the admin server\n"
    "  --passwords    makes a password for clients, and one for the admin server\n"
    "  --home DIR     where each host keeps its files and data (the Debian package's paths)\n"
    "  --ordering-datacenter NAME\n"
    "                 the datacenter that orders updates (that of the first host)\n"
    "  --order-remote-writes\n"
    "                 that datacenter also orders the SET and DEL of the others (the default)\n"
    "  --cluster      also serves Redis Cluster clients (the default, except with memcached)\n"
    "  --update DIR   changes the directory of an earlier run: it applies DIR/shared.yml, and\n"
    "                 adds the hosts, --tls, --client-tls or --passwords\n"
    "  --from DIR     does the same in a new directory, and renews the certificates\n"
    "  --remove HOST  with either, drops a node; a new host of its rack takes its tokens\n"
    "  --renew        with --update, renews the certificates\n"
    "  --new-authority\n"
    "                 with --from, replaces the authority and keeps everything else\n";

/// Takes the arguments after `init`. Returns the exit status, which is 2 for a usage error.
int run_ring_init(std::span<const std::string> arguments);

}  // namespace kvferry::cli
