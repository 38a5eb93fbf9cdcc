#include "core/base/log.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <fcntl.h>
#include <fmt/chrono.h>
#include <iterator>
#include <mutex>
#include <poll.h>
#include <unistd.h>
#include <utility>

#include "core/base/json_text.h"
#include "core/base/printable.h"

namespace kvferry::base {

namespace {

constexpr std::array<std::string_view, 5> kLevelNames = {"error", "warning", "notice", "info",
                                                         "debug"};
constexpr unsigned kLogFileMode = 0640;
constexpr int kNoFile = -1;
/// When the log closes, it waits this long for a pipe to accept more of the last lines.
constexpr int kLastLinesWaitMs = 500;

/// RFC 3339 in UTC with milliseconds.
void append_time(std::string& out, WallTime time) {
  const auto second = std::chrono::floor<Seconds>(time);
  fmt::format_to(std::back_inserter(out), "{:%FT%T}.{:03}Z",
                 fmt::gmtime(second.time_since_epoch().count()),
                 std::chrono::floor<Millis>(time - second).count());
}

/// Appends `text` with its control characters escaped, so that it stays on one line. If `quoted` is
/// set, quotes and backslashes are escaped too.
void append_escaped(std::string& out, std::string_view text, bool quoted) {
  while (!text.empty()) {
    const std::size_t size = utf8_character_bytes(text);
    const std::string_view character = text.substr(0, size == 0 ? 1 : size);
    if (character == "\n") {
      out += "\\n";
    } else if (character == "\r") {
      out += "\\r";
    } else if (character == "\t") {
      out += "\\t";
    } else if (size == 0 || is_control_character(character)) {
      for (const char byte : character) {
        append_hex_escape(out, byte);
      }
    } else {
      if (quoted && (character == "\"" || character == "\\")) {
        out += '\\';
      }
      out += character;
    }
    text.remove_prefix(character.size());
  }
}

bool needs_quotes(std::string_view value) noexcept {
  for (const char byte : value) {
    const auto code = static_cast<std::uint8_t>(byte);
    if (code <= 0x20 || code >= 0x7F || byte == '"' || byte == '\\' || byte == '=') {
      return true;
    }
  }
  return value.empty();
}

/// Returns `text`, or if that is too long, its start followed by "...", which it builds in `space`.
std::string_view cut_text(std::string_view text, std::string& space) {
  if (text.size() <= kLogValueBytesMax) {
    return text;
  }
  space.assign(text.substr(0, kLogValueBytesMax));
  space += "...";
  return space;
}

std::string_view shown_value(const LogLine& line, const LogField& field, std::string& space) {
  const bool is_hidden = field.is_client_data && !line.exposes_keys && !field.value.empty();
  return is_hidden ? "(hidden without expose_keys)" : cut_text(field.value, space);
}

void compose_text(std::string& out, const LogLine& line) {
  std::string space;
  append_time(out, line.time);
  out += ' ';
  out += log_level_name(line.level);
  out += ' ';
  out += line.room;
  out += ": ";
  append_escaped(out, cut_text(line.message, space), false);
  for (const LogField& field : line.fields) {
    const std::string_view value = shown_value(line, field, space);
    out += ' ';
    out += field.key;
    out += '=';
    if (needs_quotes(value)) {
      out += '"';
      append_escaped(out, value, true);
      out += '"';
    } else {
      out += value;
    }
  }
  out += '\n';
}

void compose_json(std::string& out, const LogLine& line) {
  std::string space;
  out += R"({"time":")";
  append_time(out, line.time);
  out += R"(","level":")";
  out += log_level_name(line.level);
  out += R"(","room":)";
  append_json_string(out, line.room);
  out += R"(,"message":)";
  append_json_string(out, cut_text(line.message, space));
  for (const LogField& field : line.fields) {
    out += ',';
    append_json_string(out, field.key);
    out += ':';
    append_json_string(out, shown_value(line, field, space));
  }
  out += "}\n";
}

/// Opens `file` for appending without blocking. Returns kNoFile if the name is empty. Unless
/// `flags` has O_NONBLOCK, the call itself waits for the reader of a named pipe.
Result<int> open_log_file(const std::string& file, int flags) {
  if (file.empty()) {
    return kNoFile;
  }
  const int fd = ::open(file.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY | flags,
                        kLogFileMode);
  if (fd < 0) {
    return Error::from_errno("log file " + file, errno);
  }
  static_cast<void>(::fcntl(fd, F_SETFL, O_APPEND | O_NONBLOCK));
  return fd;
}

/// Writes `bytes` and erases what was written. Some remain if the file is a full pipe. Returns
/// false after an error.
bool write_available(int fd, std::string& bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(fd, bytes.data(), bytes.size());
    if (written < 0 && errno == EINTR) {
      continue;
    }
    if (written <= 0) {
      return written < 0 && errno == EAGAIN;
    }
    bytes.erase(0, static_cast<std::size_t>(written));
  }
  return true;
}

class QueuedLog final : public Log {
 public:
  QueuedLog(LogOptions options, int fd, TextSink sink)
      : options_(std::move(options)), sink_(std::move(sink)), level_(options_.level), fd_(fd) {}
  QueuedLog(const QueuedLog&) = delete;
  QueuedLog& operator=(const QueuedLog&) = delete;
  ~QueuedLog() override {
    write_out();
    pollfd file{.fd = fd_, .events = POLLOUT, .revents = 0};
    while (!writing_.empty() && ::poll(&file, 1, kLastLinesWaitMs) == 1) {
      write_out();
    }
    close_file();
  }

  void write(LogLevel level, std::string_view room, std::string_view message,
             std::initializer_list<LogField> fields) override {
    if (is_on(level)) {
      enqueue(level, room, message, fields);
    }
  }
  void write_always(std::string_view room, std::string_view message,
                    std::initializer_list<LogField> fields) override {
    enqueue(LogLevel::Notice, room, message, fields);
  }

  bool is_on(LogLevel level) const noexcept override {
    return level <= level_.load(std::memory_order_relaxed);
  }
  void set_level(LogLevel level) noexcept override {
    level_.store(level, std::memory_order_relaxed);
  }
  void set_exposes_keys(bool exposes_keys) noexcept override {
    exposes_keys_.store(exposes_keys, std::memory_order_relaxed);
  }
  void flush() override { write_out(); }

  Result<void> reopen() override {
    write_out();
    Result<int> opened = open_log_file(options_.file, O_NONBLOCK);
    if (!opened) {
      return std::move(opened).error();
    }
    close_file();
    fd_ = *opened;
    return {};
  }

  std::uint64_t lost_lines() const noexcept override {
    return lost_.load(std::memory_order_relaxed);
  }

 private:
  void enqueue(LogLevel level, std::string_view room, std::string_view message,
               std::initializer_list<LogField> fields) {
    // The log reads the clock itself, because a line's time is when it was written.
    std::string line;
    compose_log_line(line, options_.format,
                     {.time = std::chrono::system_clock::now(),
                      .level = level,
                      .room = room,
                      .message = message,
                      .fields = {fields.begin(), fields.size()},
                      .exposes_keys = exposes_keys_.load(std::memory_order_relaxed)});
    const std::scoped_lock guard(mutex_);
    if (queue_.size() + line.size() > kLogQueueBytesMax) {
      lost_.fetch_add(1, std::memory_order_relaxed);
      return;
    }
    queue_ += line;
    ++queued_lines_;
  }

  /// Takes the queue under the lock and writes it outside, so that a slow disk never makes a worker
  /// wait. The queue stays while an earlier batch is unfinished.
  void write_out() {
    if (write_batch()) {
      take_batch();
      write_batch();
    }
  }
  void take_batch() {
    {
      const std::scoped_lock guard(mutex_);
      queue_.swap(writing_);
      writing_lines_ = std::exchange(queued_lines_, 0);
    }
    lost_in_writing_ = lost_lines();
    if (lost_in_writing_ != lost_told_) {
      const std::string count = std::to_string(lost_in_writing_ - lost_told_);
      const LogField field("count", count);
      compose_log_line(writing_, options_.format,
                       {.time = std::chrono::system_clock::now(),
                        .level = LogLevel::Warning,
                        .room = "log",
                        .message = "lines were lost",
                        .fields = {&field, 1}});
    }
  }
  /// Returns false if a part of the batch has to wait for the file's reader.
  bool write_batch() {
    if (writing_.empty()) {
      return true;
    }
    if (!(fd_ == kNoFile ? sink_(writing_) : write_available(fd_, writing_))) {
      lost_.fetch_add(writing_lines_, std::memory_order_relaxed);
    } else if (fd_ == kNoFile || writing_.empty()) {
      lost_told_ = lost_in_writing_;
    } else {
      return false;
    }
    writing_.clear();
    return true;
  }
  void close_file() const noexcept {
    if (fd_ != kNoFile) {
      ::close(fd_);
    }
  }

  const LogOptions options_;
  const TextSink sink_;  // Used if there is no file.
  std::atomic<LogLevel> level_;
  std::atomic<bool> exposes_keys_{false};
  std::atomic<std::uint64_t> lost_{0};
  std::mutex mutex_;
  std::string queue_;               // Guarded by mutex_.
  std::uint64_t queued_lines_ = 0;  // Guarded by mutex_.
  std::string writing_;             // Only the control thread uses this and the members below.
  std::uint64_t writing_lines_ = 0;
  std::uint64_t lost_in_writing_ = 0;  // The count of lost lines that writing_ reports up to.
  std::uint64_t lost_told_ = 0;
  int fd_;
};

}  // namespace

std::string_view log_level_name(LogLevel level) noexcept {
  return kLevelNames[static_cast<std::size_t>(level)];
}

LogLevel step_log_level(Log& log, int steps) noexcept {
  constexpr int kMost = static_cast<int>(LogLevel::Debug);
  int level = kMost;
  while (level > 0 && !log.is_on(static_cast<LogLevel>(level))) {
    --level;
  }
  const auto next = static_cast<LogLevel>(std::clamp(level + steps, 0, kMost));
  log.set_level(next);
  return next;
}

void log_admin_command(Log& log, std::string_view via, std::string_view client,
                       std::string_view command) {
  log.write_always("admin", "administrative command",
                   {{"via", via}, {"client", client}, {"command", command}});
}

void compose_log_line(std::string& out, LogFormat format, const LogLine& line) {
  if (format == LogFormat::Text) {
    compose_text(out, line);
  } else {
    compose_json(out, line);
  }
}

Result<std::unique_ptr<Log>> Log::open(const LogOptions& options, TextSink sink) {
  Result<int> fd = open_log_file(options.file, 0);
  if (!fd) {
    return std::move(fd).error();
  }
  return std::unique_ptr<Log>(std::make_unique<QueuedLog>(options, *fd, std::move(sink)));
}

}  // namespace kvferry::base
