// Log writes structured lines, as text or JSON, without ever blocking a worker.
//
// write() adds a line to a bounded queue, or drops and counts it if the queue is full. The control
// thread calls flush() about every 50 ms and at exit. A pipe or a terminal never blocks flush();
// what it does not accept stays queued. Code on the request path must use a LogThrottle, and no
// caller may log a secret. A key or a value can be a secret too, such as a session's, so callers
// pass those as ClientData.
//
//   2026-01-02T03:04:05.678Z notice pool: backend refused the connection pool=alpha
//   {"time":"2026-01-02T03:04:05.678Z","level":"notice","room":"pool","message":...,"pool":"alpha"}
//
// Control characters and invalid UTF-8 are escaped, so input cannot split a line or affect a
// terminal.
//
// Threads: any thread may write lines, and read or set the level. Only the control thread may call
// the other methods.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "core/base/result.h"

namespace kvferry::base {

/// A destination for diagnostic text, which the embedding program chooses. It receives whole lines,
/// line ends included, and returns false if it could not write them. Several threads may call it
/// at the same time.
using TextSink = std::function<bool(std::string_view text)>;

/// The sink that drops all text.
inline bool discard_text(std::string_view /*text*/) {
  return true;
}

enum class LogLevel : std::uint8_t { Error, Warning, Notice, Info, Debug };
/// The size of the queue of lines that wait for flush().
inline constexpr std::size_t kLogQueueBytesMax = std::size_t{1} << 20;
/// A message or a field value longer than this is cut and ends with "...".
inline constexpr std::size_t kLogValueBytesMax = 1024;

/// Returns "error", "warning", "notice", "info" or "debug".
std::string_view log_level_name(LogLevel level) noexcept;

enum class LogFormat : std::uint8_t { Text, Json };

/// Bytes that may contain a client's key or value. The log hides them unless it exposes keys.
struct ClientData {
  std::string_view bytes;
};

/// One `key=value` of a line.
/// It keeps views, so both texts must live until Log::write() has returned.
struct LogField {
  LogField(std::string_view field_key, std::string_view field_value) noexcept
      : key(field_key), value(field_value) {}
  LogField(std::string_view field_key, ClientData data) noexcept
      : key(field_key), value(data.bytes), is_client_data(true) {}

  std::string_view key;
  std::string_view value;
  bool is_client_data = false;
};

struct LogLine {
  WallTime time;
  LogLevel level;
  std::string_view room;
  std::string_view message;
  std::span<const LogField> fields;
  bool exposes_keys = false;
};

struct LogOptions {
  std::string file;  // If empty, lines go to the sink that Log::open() is given.
  LogLevel level = LogLevel::Info;
  LogFormat format = LogFormat::Text;
};

/// Formats one line, including its line ending. It is public for tests.
/// It appends to `out`.
void compose_log_line(std::string& out, LogFormat format, const LogLine& line);

class Log {
 public:
  /// The file is opened for appending and made with mode 0640. If `options` name no file, flush()
  /// passes the lines to `sink`. Errors: System.
  static Result<std::unique_ptr<Log>> open(const LogOptions& options, TextSink sink = discard_text);
  virtual ~Log() = default;

  /// `room` names the module, such as "pool". `message` is a sentence without a final period.
  virtual void write(LogLevel level, std::string_view room, std::string_view message,
                     std::initializer_list<LogField> fields = {}) = 0;
  /// Writes a notice whatever the log's level is.
  virtual void write_always(std::string_view room, std::string_view message,
                            std::initializer_list<LogField> fields) {
    write(LogLevel::Notice, room, message, fields);
  }
  virtual bool is_on(LogLevel level) const noexcept = 0;
  virtual void set_level(LogLevel level) noexcept = 0;
  /// Decides whether later lines show ClientData. A new log hides it.
  virtual void set_exposes_keys(bool exposes_keys) noexcept = 0;
  /// Writes the queued lines, and reports any that were dropped since the last flush.
  virtual void flush() = 0;
  /// Flushes and reopens the file, for log rotation. After an error the old file stays in use.
  virtual Result<void> reopen() = 0;
  /// Returns how many lines were dropped because the queue was full or a write failed.
  virtual std::uint64_t lost_lines() const noexcept = 0;
};

/// Makes `log` more verbose by `steps` levels, or less verbose if `steps` is negative. The level
/// stops at Error and at Debug. Returns the new level.
LogLevel step_log_level(Log& log, int steps) noexcept;

/// Records that an operator asked for a change. The level of the log cannot hide this line, because
/// a command may lower that level. `via` names the interface, such as "http". `command` must not
/// contain a secret.
void log_admin_command(Log& log, std::string_view via, std::string_view client,
                       std::string_view command);

/// Limits one kind of log line to one per second, and counts the rest. It is not thread-safe.
class LogThrottle {
 public:
  /// Returns true if a line may be written at `now`. suppressed() then returns how many lines were
  /// skipped since the previous one.
  bool allows(SteadyTime now) noexcept {
    if (now < next_) {
      ++held_back_;
      return false;
    }
    next_ = now + Seconds(1);
    suppressed_ = held_back_;
    held_back_ = 0;
    return true;
  }
  std::uint64_t suppressed() const noexcept { return suppressed_; }

 private:
  SteadyTime next_{};
  std::uint64_t held_back_ = 0;
  std::uint64_t suppressed_ = 0;
};

}  // namespace kvferry::base
