#include "server/cli/ring/terminal_text.h"

#include <algorithm>
#include <cstdlib>
#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "core/base/printable.h"

namespace kvferry::cli {
namespace {

constexpr std::size_t kDefaultColumns = 80;
constexpr std::string_view kEraseLine = "\r\x1b[K";

/// A failed write is ignored, because the job continues on the node with or without its display.
void write_now(std::FILE* out, std::string_view text) {
  static_cast<void>(std::fwrite(text.data(), 1, text.size(), out));
  static_cast<void>(std::fflush(out));
}

}  // namespace

std::string duration_text(double seconds) {
  constexpr double kMinute = 60;
  constexpr double kHour = 60 * kMinute;
  constexpr double kDay = 24 * kHour;
  if (seconds < 2 * kMinute) {
    return fmt::format("{:.{}f} s", seconds, seconds < 10 ? 1 : 0);
  }
  if (seconds < 2 * kHour) {
    return fmt::format("{:.0f} min", seconds / kMinute);
  }
  return seconds < 2 * kDay ? fmt::format("{:.0f} h", seconds / kHour)
                            : fmt::format("{:.0f} d", seconds / kDay);
}

std::string table_text(const std::vector<TableRow>& rows, std::string_view alignments) {
  std::vector<std::size_t> widths(alignments.size());
  for (const TableRow& row : rows) {
    for (std::size_t column = 0; column < widths.size(); ++column) {
      widths[column] = std::max(widths[column], row.at(column).size());
    }
  }
  std::string text;
  for (const TableRow& row : rows) {
    for (std::size_t column = 0; column < widths.size(); ++column) {
      text += alignments[column] == '<' ? fmt::format("{:<{}}  ", row[column], widths[column])
                                        : fmt::format("{:>{}}  ", row[column], widths[column]);
    }
    text.erase(text.find_last_not_of(' ') + 1);
    text += '\n';
  }
  return text;
}

std::optional<std::size_t> terminal_columns(std::FILE* file) {
  const char* const kind = std::getenv("TERM");  // NOLINT(concurrency-mt-unsafe): one thread
  if (isatty(fileno(file)) == 0 || (kind != nullptr && std::string_view(kind) == "dumb")) {
    return std::nullopt;
  }
  winsize size{};
  return ioctl(fileno(file), TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col
                                                                        : kDefaultColumns;
}

void ProgressLine::update(std::string_view text, base::SteadyTime now) {
  if (text == shown_ || (!columns_ && !shown_.empty() && now - shown_at_ < kPlainLineInterval)) {
    return;
  }
  shown_ = text;
  shown_at_ = now;
  // A line that reached the last column would wrap, and could not be erased.
  write_now(out_,
            columns_ ? fmt::format("{}{:.{}}", kEraseLine, base::terminal_safe(text), *columns_ - 1)
                     : base::terminal_safe(text) + "\n");
}

void ProgressLine::print(std::string_view text) {
  clear();
  write_now(out_, base::terminal_safe(text) + "\n");
}

void ProgressLine::clear() {
  if (columns_ && !shown_.empty()) {
    write_now(out_, kEraseLine);
    shown_.clear();
  }
}

}  // namespace kvferry::cli
