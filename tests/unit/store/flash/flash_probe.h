// What tests of the flash tier share: values, blocking reads, and damage to a file.
#pragma once

#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <memory>
#include <mutex>
#include <poll.h>
#include <string>
#include <string_view>
#include <sys/resource.h>
#include <utility>
#include <vector>

#include "core/base/check.h"
#include "store/flash/log.h"
#include "store/flash/reader.h"

namespace kvferry::flash {

inline constexpr int kPatienceMs = 60'000;

/// Returns a value in which every part depends on `seed` and on its position.
inline std::string patterned(std::uint64_t seed, std::size_t bytes) {
  std::string value;
  for (std::size_t i = 0; value.size() < bytes; ++i) {
    value += std::to_string(seed) + ":" + std::to_string(i);
    value.append(200, static_cast<char>('a' + (seed + i) % 26));
  }
  value.resize(bytes);
  return value;
}

inline std::unique_ptr<Log> open_log(const LogOptions& options) {
  return Log::open(options).value();
}

inline void await_signal(Reader& reader) {
  pollfd watched{.fd = reader.descriptor(), .events = POLLIN, .revents = 0};
  while (poll(&watched, 1, kPatienceMs) != 1) {
    KVF_CHECK(errno == EINTR);
  }
  reader.poll();
}

struct KeptRead final : Read {
  void on_fetched(const Fetched& fetched) override {
    status = fetched.status;
    entry = fetched.entry;
    value = fetched.value;
    ++calls;
  }
  Fetched fetched() const { return {status, entry, value}; }
  void fetch(Reader& reader, const Entry& wanted) {
    reader.start(*this, wanted);
    while (is_pending()) {
      await_signal(reader);
    }
  }

  FetchStatus status = FetchStatus::Failed;
  Entry entry{};
  std::string value;
  int calls = 0;
};

class Notices {
 public:
  void listen(LogOptions& options) {
    options.on_notice = [this](Severity, std::string_view text) {
      const std::scoped_lock lock(mutex_);
      texts_.emplace_back(text);
    };
  }
  std::vector<std::string> texts() {
    const std::scoped_lock lock(mutex_);
    return texts_;
  }

 private:
  std::mutex mutex_;
  std::vector<std::string> texts_;
};

inline std::string read_file(const std::string& path) {
  std::string bytes(std::filesystem::file_size(path), '\0');
  std::ifstream(path, std::ios::binary)
      .read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  return bytes;
}

inline void flip_bit(const std::string& path, std::uint64_t at, unsigned bit = 0) {
  std::fstream file(path, std::ios::binary | std::ios::in | std::ios::out);
  const int byte = file.seekg(static_cast<std::streamoff>(at)).get();
  file.seekp(static_cast<std::streamoff>(at)).put(static_cast<char>(byte ^ (1 << bit)));
  KVF_CHECK(file.flush().good());
}

/// Makes this process's writes beyond an offset fail. SIGXFSZ keeps its fatal default.
class FileSizeLimit {
 public:
  explicit FileSizeLimit(std::uint64_t bytes) {
    KVF_CHECK(getrlimit(RLIMIT_FSIZE, &before_) == 0);
    const rlimit lowered{bytes, before_.rlim_max};
    KVF_CHECK(setrlimit(RLIMIT_FSIZE, &lowered) == 0);
  }
  FileSizeLimit(const FileSizeLimit&) = delete;
  FileSizeLimit& operator=(const FileSizeLimit&) = delete;
  ~FileSizeLimit() { KVF_CHECK(setrlimit(RLIMIT_FSIZE, &before_) == 0); }

 private:
  rlimit before_{};
};

}  // namespace kvferry::flash
