#include "protocol/http/response_parser.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "protocol/http/field_text.h"
#include "protocol/http/request.h"

namespace kvferry::http {
namespace {

base::Error bad_response(std::string_view problem) {
  return {base::ErrorCode::InvalidInput, std::string("bad HTTP response: ").append(problem)};
}

bool parse_unsigned(std::string_view text, int radix, std::size_t& number) noexcept {
  const auto read = std::from_chars(text.data(), text.data() + text.size(), number, radix);
  return read.ec == std::errc() && read.ptr == text.data() + text.size();
}

}  // namespace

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
  const std::string_view part = take_until(bytes, "\n");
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
  if (!parse_unsigned(trim_blanks(take_until(line, ";")), 16, left_bytes_)) {
    return bad_response("a chunk size is not a number");
  }
  phase_ = left_bytes_ == 0 ? Phase::Done : Phase::Chunk;
  return {};
}

base::Result<void> ResponseParser::on_status(std::string_view line) {
  const std::string_view version = take_until(line, " ");
  const std::string_view code = take_until(line, " ");
  std::size_t number = 0;
  if (!version.starts_with("HTTP/1.") || code.size() != 3 || !parse_unsigned(code, 10, number)) {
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
  const std::string_view name = take_until(line, ":");
  const std::string_view value = trim_blanks(line);
  const bool is_length = equals_any_case(name, "content-length");
  if (!is_length && !equals_any_case(name, "transfer-encoding")) {
    return {};
  }
  const bool is_understood =
      is_length ? parse_unsigned(value, 10, left_bytes_) : equals_any_case(value, "chunked");
  if (!is_understood || body_phase_ != Phase::UntilEnd) {
    return bad_response("Content-Length or Transfer-Encoding is invalid");
  }
  body_phase_ = is_length ? Phase::Sized : Phase::ChunkSize;
  return {};
}

}  // namespace kvferry::http
