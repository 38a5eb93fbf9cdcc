#include "core/protocol/http/response_parser.h"

#include <algorithm>
#include <chrono>
#include <ctime>
#include <iomanip>
#include <locale>
#include <sstream>
#include <utility>

#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/protocol/http/request.h"

namespace kvferry::http {
namespace {

base::Error bad_response(std::string_view problem) {
  return {base::ErrorCode::InvalidInput, std::string("bad HTTP response: ").append(problem)};
}

}  // namespace

std::optional<base::Seconds> parse_retry_after(const std::string& value, base::WallTime now) {
  if (const auto seconds = base::to_number<std::uint32_t>(value)) {
    return base::Seconds(*seconds);
  }
  std::istringstream text(value);
  text.imbue(std::locale::classic());
  std::tm date{};
  text >> std::get_time(&date, "%a, %d %b %Y %H:%M:%S GMT");
  if (text.fail() || !value.ends_with(" GMT")) {
    return std::nullopt;
  }
  const std::time_t wait = timegm(&date) - std::chrono::system_clock::to_time_t(now);
  return base::Seconds(std::max<std::time_t>(wait, 0));
}

base::Result<void> ResponseParser::parse(std::string_view bytes, std::string& body) {
  while (!bytes.empty() && !is_done()) {
    if (phase_ == Phase::UntilEnd) {
      body += std::exchange(bytes, {});
    } else if (phase_ == Phase::Sized || phase_ == Phase::Chunk) {
      take_body(bytes, body);
    } else if (auto taken = take_line(bytes); !taken) {
      return taken;
    }
  }
  return {};
}

void ResponseParser::take_body(std::string_view& bytes, std::string& body) {
  const std::string_view part = bytes.substr(0, left_bytes_);
  body += part;
  bytes.remove_prefix(part.size());
  left_bytes_ -= part.size();
  framing_bytes_ = 0;
  if (left_bytes_ == 0) {
    phase_ = phase_ == Phase::Sized ? Phase::Done : Phase::ChunkEnd;
  }
}

base::Result<void> ResponseParser::take_line(std::string_view& bytes) {
  const std::size_t given = bytes.size();
  const std::string_view part = base::take_until(bytes, "\n");
  framing_bytes_ += given - bytes.size();
  if (framing_bytes_ > kHeadBytesMax) {
    return bad_response("the head is larger than 8 KiB");
  }
  line_ += part;
  if (part.size() == given) {
    return {};
  }
  if (line_.ends_with('\r')) {
    line_.pop_back();
  }
  return on_line(std::exchange(line_, {}));
}

base::Result<void> ResponseParser::on_line(std::string_view line) {
  if (phase_ == Phase::Status) {
    return on_status(line);
  }
  if (phase_ == Phase::Fields) {
    return on_field(line);
  }
  if (phase_ == Phase::ChunkEnd) {
    phase_ = Phase::ChunkSize;
    return line.empty() ? base::Result<void>()
                        : bad_response("a chunk is longer than its declared size");
  }
  if (!base::read_number<16>(base::trim(base::take_until(line, ";"), " \t"), left_bytes_)) {
    return bad_response("a chunk size is not a number");
  }
  phase_ = left_bytes_ == 0 ? Phase::Done : Phase::Chunk;
  return {};
}

base::Result<void> ResponseParser::on_status(std::string_view line) {
  const std::string_view version = base::take_until(line, " ");
  const std::string_view code = base::take_until(line, " ");
  std::size_t number = 0;
  if (!version.starts_with("HTTP/1.") || code.size() != 3 || !base::read_number(code, number)) {
    return bad_response("the first line is not HTTP/1.1 CODE REASON");
  }
  status_ = static_cast<int>(number);
  phase_ = Phase::Fields;
  return {};
}

base::Result<void> ResponseParser::on_field(std::string_view line) {
  if (line.empty()) {
    phase_ = body_phase_ == Phase::Sized && left_bytes_ == 0 ? Phase::Done : body_phase_;
    return {};
  }
  const std::string_view name = base::take_until(line, ":");
  const std::string_view value = base::trim(line, " \t");
  if (base::equals_any_case(name, "retry-after")) {
    retry_after_ = value;
  }
  const bool is_length = base::equals_any_case(name, "content-length");
  if (!is_length && !base::equals_any_case(name, "transfer-encoding")) {
    return {};
  }
  const bool is_understood =
      is_length ? base::read_number(value, left_bytes_) : base::equals_any_case(value, "chunked");
  if (!is_understood || body_phase_ != Phase::UntilEnd) {
    return bad_response("Content-Length or Transfer-Encoding is invalid");
  }
  body_phase_ = is_length ? Phase::Sized : Phase::ChunkSize;
  return {};
}

}  // namespace kvferry::http
