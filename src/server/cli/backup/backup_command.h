// `kvferry ring backup` and `kvferry ring restore`.
//
// Threads: the main thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace kvferry::cli {

inline constexpr std::string_view kRingBackupUsage =
    "usage: kvferry ring backup [OPTION]... [--force] [ADDRESS] FILE\n"
    "       kvferry ring restore [OPTION]... [--replace | --check] [ADDRESS] FILE\n"
    "Copies the data of a running ring. ADDRESS is the console of a node (127.0.0.1:22222).\n"
    "  backup        writes all keys and function libraries to FILE on this machine\n"
    "  restore       checks the backup in FILE, and then writes it to the ring\n"
    "  --token-file FILE\n"
    "                has the node's admin token; on the node's host, root and its user need none\n"
    "  --cacert FILE connects with TLS, and trusts the authority in FILE\n"
    "  --force       also backs up a ring without a majority; the last writes may be missing\n"
    "  --replace     accepts a ring that has keys, and overwrites those of the same name\n"
    "  --check       only checks that FILE is intact and fits the ring\n"
    "Exit status: 0 finished, 1 failed or refused, 2 usage, 3 no report from the node.\n";

/// Whether the words after `kvferry ring` are one of these commands and not a list of files.
bool is_backup_command(const std::vector<std::string>& arguments);

/// Returns the exit status. is_backup_command() must be true for `arguments`.
int run_backup_command(const std::vector<std::string>& arguments);

}  // namespace kvferry::cli
