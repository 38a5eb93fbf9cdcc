// Reads the files that describe a process in /proc.
//
// Threads: Any thread but a worker may call it, because it blocks on file I/O.
#pragma once

#include <fstream>
#include <sstream>
#include <string>
#include <sys/types.h>

namespace kvferry::cli {

/// Returns the file `name` of the process `pid`, or nothing if that process is hidden or gone.
inline std::string read_proc_file(pid_t pid, const std::string& name) {
  std::ostringstream text;
  text << std::ifstream("/proc/" + std::to_string(pid) + "/" + name).rdbuf();
  return text.str();
}

}  // namespace kvferry::cli
