#include "core/base/process_usage.h"

#include <array>
#include <charconv>
#include <dirent.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <system_error>
#include <unistd.h>

#include "core/base/number_text.h"

namespace kvferry::base {

namespace {

void read_memory_sizes(ProcessUsage& usage) noexcept {
  const int fd = ::open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
  if (fd < 0) {
    return;
  }
  std::array<char, 256> text{};
  const ssize_t size = ::read(fd, text.data(), text.size());
  ::close(fd);
  if (size <= 0) {
    return;
  }
  const auto page_bytes = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  const std::string_view statm(text.data(), static_cast<std::size_t>(size));
  usage.resident_bytes = parse_statm_resident(statm, page_bytes).value_or(0);
  usage.virtual_bytes = to_number(statm.substr(0, statm.find(' '))).value_or(0) * page_bytes;
}

std::uint64_t count_open_descriptors() noexcept {
  DIR* directory = ::opendir("/proc/self/fd");
  if (directory == nullptr) {
    return 0;
  }
  std::uint64_t count = 0;
  while (const dirent* entry = ::readdir(directory)) {  // NOLINT(concurrency-mt-unsafe): own stream
    if (entry->d_name[0] != '.') {
      ++count;
    }
  }
  ::closedir(directory);
  return count - 1;  // The count includes the descriptor of `directory`.
}

Micros duration_of(const timeval& time) noexcept {
  return Seconds(time.tv_sec) + Micros(time.tv_usec);
}

}  // namespace

std::optional<std::uint64_t> parse_statm_resident(std::string_view text,
                                                  std::uint64_t page_bytes) noexcept {
  const std::size_t blank = text.find(' ');
  if (blank == std::string_view::npos) {
    return std::nullopt;
  }
  text.remove_prefix(blank + 1);
  std::uint64_t pages = 0;
  const auto [end, code] = std::from_chars(text.data(), text.data() + text.size(), pages);
  if (code != std::errc() || end == text.data() + text.size() || *end != ' ') {
    return std::nullopt;
  }
  return pages * page_bytes;
}

ProcessUsage read_process_usage() {
  ProcessUsage usage;
  read_memory_sizes(usage);
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    usage.descriptors_max = limit.rlim_cur;
  }
  rusage spent{};
  if (::getrusage(RUSAGE_SELF, &spent) == 0) {
    usage.cpu_user = duration_of(spent.ru_utime);
    usage.cpu_system = duration_of(spent.ru_stime);
  }
  return usage;
}

ProcessUsage read_process_usage_with_descriptors() {
  ProcessUsage usage = read_process_usage();
  usage.open_descriptors = count_open_descriptors();
  return usage;
}

}  // namespace kvferry::base
