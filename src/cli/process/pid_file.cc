#include "cli/process/pid_file.h"

#include <cerrno>
#include <fstream>
#include <unistd.h>
#include <utility>

#include "base/result.h"

namespace kvferry::cli {

PidFile::PidFile(std::string path) : path_(std::move(path)) {
  if (path_.empty()) {
    return;
  }
  std::ofstream file(path_);
  if (!(file << getpid() << '\n' << std::flush)) {
    problem_ = base::Error::from_errno(path_, errno).text();
  }
}

PidFile::~PidFile() {
  pid_t owner = 0;
  if (!path_.empty() && (std::ifstream(path_) >> owner) && owner == getpid()) {
    static_cast<void>(unlink(path_.c_str()));
  }
}

}  // namespace kvferry::cli
