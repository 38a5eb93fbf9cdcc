// The program that kvferry replaces when it is called through a link, and that program's defaults.
//
// Source:  twemproxy 0.5.0, Debian's package of it, and Dynomite 0.6.
// Threads: the main thread, before anything is started.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvferry::cli {

struct ServerFlags;

enum class Program : std::uint8_t { Kvferry, Memcached, Nutcracker, Dynomite, Mcrouter };

/// Returns the program that the last component of `path` names. Any other name means kvferry.
Program program_called(std::string_view path);
std::string_view name_of(Program program);

/// Fills the flags that were not given with the defaults of `program`.
void apply_defaults_of(Program program, ServerFlags& flags);

}  // namespace kvferry::cli
