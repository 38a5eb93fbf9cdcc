// What the tests of hints share: a directory, a log, and ways to make the disk fail.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <memory>
#include <sstream>
#include <string>
#include <sys/fsuid.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>
#include <vector>

#include "core/base/check.h"
#include "core/base/log.h"
#include "ring/hints/hint_queues.h"
#include "tests/support/temp_folder.h"
#include "tests/support/tests_folder.h"

namespace kvferry::convergence::hint_rig {

inline std::string read_file(const std::string& path) {
  const std::ifstream in(path, std::ios::binary);
  KVF_CHECK(in.good());
  std::ostringstream bytes;
  bytes << in.rdbuf();
  return bytes.str();
}

inline constexpr const char* kFixtureName = "east_rack1_0.00000001.hints";
inline constexpr const char* kFixturePeer = "east/rack1/0";

inline std::string fixture_bytes() {
  return read_file(test::tests_folder() + "/data/hints/" + kFixtureName);
}

inline std::vector<Record> fixture_records() {
  return {{"user/1", {{0x0102030405060708, 0x090a0b0c}, 0}},
          {std::string("a\0\xff\r\n", 5), {{7, 8}, 9}},
          {"", {{UINT64_MAX, UINT32_MAX}, UINT32_MAX}}};
}

inline std::vector<std::string> keys_of(const HintQueues& queues, const std::string& peer) {
  std::vector<std::string> keys;
  for (const Record& record : queues.peek(peer, SIZE_MAX).records) {
    keys.push_back(record.key);
  }
  return keys;
}

inline std::vector<std::string> names_in(const std::string& directory) {
  std::vector<std::string> names;
  for (const auto& entry : std::filesystem::directory_iterator(directory)) {
    names.push_back(entry.path().filename().string());
  }
  std::ranges::sort(names);
  return names;
}

class RecordingLog {
 public:
  base::Log& log() { return *log_; }

  /// Returns the lines that were logged since the last call.
  std::vector<std::string> take() {
    log_->flush();
    std::istringstream text(std::exchange(text_, {}));
    std::vector<std::string> lines;
    for (std::string line; std::getline(text, line);) {
      lines.push_back(line);
    }
    return lines;
  }

 private:
  std::string text_;
  std::unique_ptr<base::Log> log_ = base::Log::open({}, [this](std::string_view text) {
                                      text_ += text;
                                      return true;
                                    }).value();
};

/// While it exists, the process cannot make a file larger than `bytes`.
class FileSizeLimit {
 public:
  explicit FileSizeLimit(rlim_t bytes) {
    KVF_CHECK(getrlimit(RLIMIT_FSIZE, &before_) == 0);
    const rlimit limit{.rlim_cur = bytes, .rlim_max = before_.rlim_max};
    KVF_CHECK(setrlimit(RLIMIT_FSIZE, &limit) == 0);
  }
  FileSizeLimit(const FileSizeLimit&) = delete;
  FileSizeLimit& operator=(const FileSizeLimit&) = delete;
  ~FileSizeLimit() { setrlimit(RLIMIT_FSIZE, &before_); }

 private:
  rlimit before_{};
};

/// While it exists, this thread and the threads that it starts cannot write to `directory`. Root
/// ignores permissions, so it accesses files as the user nobody meanwhile.
class ReadOnlyDirectory {
 public:
  explicit ReadOnlyDirectory(std::string directory) : directory_(std::move(directory)) {
    constexpr uid_t kNobody = 65534;
    KVF_CHECK(chmod(directory_.c_str(), 0555) == 0);
    if (geteuid() == 0) {
      setfsuid(kNobody);
    }
  }
  ReadOnlyDirectory(const ReadOnlyDirectory&) = delete;
  ReadOnlyDirectory& operator=(const ReadOnlyDirectory&) = delete;
  ~ReadOnlyDirectory() {
    setfsuid(geteuid());
    chmod(directory_.c_str(), 0700);
  }

  /// It is false in a user namespace that maps only root.
  bool is_effective() const {
    return faccessat(AT_FDCWD, directory_.c_str(), W_OK, AT_EACCESS) != 0;
  }

 private:
  std::string directory_;
};

}  // namespace kvferry::convergence::hint_rig
