#include "cli/pid_file.h"

#include <fstream>
#include <unistd.h>
#include <utility>

namespace kvferry::cli {

PidFile::PidFile(std::string path) : path_(std::move(path)) {
  if (!path_.empty()) {
    std::ofstream(path_) << getpid() << "\n";
  }
}

PidFile::~PidFile() {
  if (!path_.empty()) {
    static_cast<void>(unlink(path_.c_str()));
  }
}

}  // namespace kvferry::cli
