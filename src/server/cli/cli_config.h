// `kvferry config show|convert|keys` prints a configuration as kvferry understands it. It only
// reads files, and neither resolves names nor opens sockets.
//
// Threads: the main thread, before anything is started.
#pragma once

#include <cstdio>
#include <string>
#include <vector>

namespace kvferry::cli {

/// Prints every setting in kvferry's own form, with defaults and without secrets. A ring node's
/// file keeps Dynomite's keys.
/// It returns the exit status, which is 1 after it has printed the problems of the files to `err`.
int run_config_show(const std::vector<std::string>& paths, std::FILE* out, std::FILE* err);

/// Prints the files in our own form, without defaults, with warnings and notices as comments.
/// The output is meant to replace the files, so it contains their passwords.
int run_config_convert(const std::vector<std::string>& paths, std::FILE* out, std::FILE* err);

/// Takes the arguments after `config`. Returns the exit status, which is 2 for a usage error.
/// `keys` prints docs/reference/configuration.md.
int run_config(const std::vector<std::string>& arguments);

}  // namespace kvferry::cli
