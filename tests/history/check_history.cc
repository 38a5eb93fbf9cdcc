// Reads a history from standard input, and prints its first anomaly. The exit status is 0 if there
// is none, 1 if there is one, and 2 for malformed input.
//
// Each line is one operation, with these fields separated by tabs: the client, the time at which it
// began, the time at which it ended or "?", its replies with a space for each CR LF, and then each
// command as words with spaces between them.
#include <charconv>
#include <cstdint>
#include <iostream>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "tests/history/checker.h"

namespace kvferry::history {
namespace {

constexpr std::size_t kFieldsBeforeCommands = 4;

std::vector<std::string> split(const std::string& text, char separator) {
  std::vector<std::string> parts;
  std::istringstream stream(text);
  for (std::string part; std::getline(stream, part, separator);) {
    parts.push_back(part);
  }
  return parts;
}

std::optional<std::int64_t> parse_time(const std::string& text) {
  std::int64_t time = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), time);
  const bool is_whole = error == std::errc() && end == text.data() + text.size();
  return is_whole ? std::optional(time) : std::nullopt;
}

std::optional<Operation> parse_operation(const std::string& line) {
  const std::vector<std::string> fields = split(line, '\t');
  if (fields.size() <= kFieldsBeforeCommands) {
    return std::nullopt;
  }
  const std::optional<std::int64_t> began = parse_time(fields[1]);
  const std::optional<std::int64_t> ended = parse_time(fields[2]);
  if (!began || (fields[2] != "?" && ended < began)) {
    return std::nullopt;
  }
  Operation operation{.client = fields[0], .began = *began, .ended = ended};
  for (const std::string& part : split(fields[3], ' ')) {
    operation.replies += part + "\r\n";
  }
  for (std::size_t i = kFieldsBeforeCommands; i < fields.size(); ++i) {
    if (!is_modelled(operation.commands.emplace_back(split(fields[i], ' ')))) {
      return std::nullopt;
    }
  }
  return operation;
}

}  // namespace
}  // namespace kvferry::history

int main() {
  std::vector<kvferry::history::Operation> history;
  for (std::string line; std::getline(std::cin, line);) {
    const auto operation = kvferry::history::parse_operation(line);
    if (!operation) {
      std::cout << "malformed operation, or a command that the model lacks: " << line << "\n";
      return 2;
    }
    history.push_back(*operation);
  }
  if (history.empty()) {
    std::cout << "the history is empty\n";
    return 2;
  }
  const std::string anomaly = kvferry::history::find_anomaly(history);
  std::cout << anomaly;
  return anomaly.empty() ? 0 : 1;
}
