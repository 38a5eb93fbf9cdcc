#include "server/cli/resize/resize_state.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <fcntl.h>
#include <fmt/format.h>
#include <string_view>
#include <unistd.h>

#include "core/base/check.h"
#include "core/base/file.h"
#include "core/base/printable.h"
#include "core/base/text.h"

namespace kvferry::cli {
namespace {

constexpr std::size_t kResizeStateBytesMax = std::size_t{16} << 20;
constexpr std::array<std::string_view, 4> kResizeStepWords = {"checking", "waiting", "moving",
                                                              "moved"};

std::optional<ResizeRecord> parse_resize_record(std::string_view line) {
  const auto* const word = std::ranges::find(kResizeStepWords, base::take_until(line, " "));
  ResizeRecord record{.step = static_cast<ResizeStep>(word - kResizeStepWords.begin()),
                      .from = std::string(base::take_until(line, " ")),
                      .to = std::string(base::take_until(line, " ")),
                      .intruder = std::string(line)};
  return word == kResizeStepWords.end() || record.to.empty() ? std::nullopt : std::optional(record);
}

}  // namespace

std::optional<ResizeRecord> resume_after(const ResizeRecord& last, const std::string& from,
                                         const std::string& to) {
  ResizeRecord next{.from = from, .to = to};
  const bool is_same = last.from == from && last.to == to;
  if (is_same || (last.step == ResizeStep::Moving && last.from == to && last.to == from)) {
    next.step = last.step;
    next.intruder = last.intruder;
    return next;
  }
  if (last.step == ResizeStep::Checking) {
    return next;
  }
  const std::string& present = last.step == ResizeStep::Moved ? last.to : last.from;
  if (last.step == ResizeStep::Moving || (present != from && present != to)) {
    return std::nullopt;
  }
  if (present != from) {
    next.step = ResizeStep::Moved;
  } else if (last.from == to) {
    next.step = ResizeStep::Waiting;  // It undoes a finished move, whose servers need no check.
  }
  return next;
}

base::Result<ResizeState> ResizeState::open(const std::string& path, bool creates) {
  constexpr mode_t kMode = 0644;
  ResizeState state;
  state.path_ = path;
  state.fd_ =
      base::Fd(::open(path.c_str(), O_CLOEXEC | (creates ? O_RDWR | O_CREAT : O_RDONLY), kMode));
  if (!state.fd_.is_set() && errno == ENOENT && !creates) {
    return state;
  }
  std::string bytes;
  int error = state.fd_.is_set() ? base::try_lock(state.fd_.get()) : errno;
  if (error == EWOULDBLOCK) {
    return base::Error(base::ErrorCode::Refused,
                       "another resize of this pool is running, and holds " + path);
  }
  error = error != 0 ? error : base::read_at(state.fd_.get(), 0, kResizeStateBytesMax, bytes);
  if (error != 0) {
    return base::Error(base::ErrorCode::System,
                       base::Error::from_errno("cannot use the state file " + path, error).text() +
                           "; name another with --state");
  }
  state.size_bytes_ = bytes.rfind('\n') + 1;
  for (auto rest = std::string_view(bytes).substr(0, state.size_bytes_); !rest.empty();) {
    const auto record = parse_resize_record(base::take_until(rest, "\n"));
    if (!record) {
      return base::Error(base::ErrorCode::InvalidInput,
                         path + " is not the state file of a resize");
    }
    state.last_ = *record;
  }
  return state;
}

base::Result<void> ResizeState::write(const ResizeRecord& record) {
  KVF_CHECK(record.step != ResizeStep::Checking);
  const std::string line =
      fmt::format("{} {} {} {}\n", kResizeStepWords.at(static_cast<std::size_t>(record.step)),
                  record.from, record.to, base::printable(record.intruder));
  int error = base::write_at(fd_.get(), size_bytes_, line);
  if (error == 0) {
    error = fsync(fd_.get()) == 0 ? base::sync_parent_directory(path_) : errno;
  }
  if (error != 0) {
    return base::Error::from_errno("cannot write the state file " + path_, error);
  }
  size_bytes_ += line.size();
  last_ = record;
  return {};
}

void ResizeState::remove() {
  if (fd_.is_set()) {
    unlink(path_.c_str());
  }
}

}  // namespace kvferry::cli
