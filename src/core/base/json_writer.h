// JsonWriter: composes JSON text. It adds the commas and quotes, and checks nothing else.
//
// Threads: One thread at a time may use a writer.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "core/base/json_text.h"

namespace kvferry::base {

class JsonWriter {
 public:
  /// Starts an object with '{' or an array with '['. The caller must close() it with '}' or ']'.
  void open(char bracket) {
    separate();
    out_ += bracket;
    is_first_ = true;
  }
  void close(char bracket) {
    out_ += bracket;
    is_first_ = false;
  }
  void key(std::string_view name) {
    separate();
    append_json_string(out_, name);
    out_ += ':';
    is_first_ = true;  // No comma before the value.
  }
  void value(std::string_view text) {
    separate();
    append_json_string(out_, text);
  }
  void value(std::uint64_t number) {
    separate();
    out_ += std::to_string(number);
  }
  void value(bool flag) {
    separate();
    out_ += flag ? "true" : "false";
  }
  /// Writes one member of the open object.
  template <typename Value>
  void field(std::string_view name, const Value& content) {
    key(name);
    if constexpr (std::is_convertible_v<const Value&, std::string_view>) {
      value(std::string_view(content));
    } else {
      value(content);
    }
  }
  /// `json` is a whole value, such as "null" or "-0.5".
  void literal(std::string_view json) {
    separate();
    out_ += json;
  }
  void literal_field(std::string_view name, std::string_view json) {
    key(name);
    literal(json);
  }
  /// Moves the text out. Call it once, after the last close().
  std::string take() noexcept { return std::move(out_); }

 private:
  void separate() {
    if (!is_first_) {
      out_ += ',';
    }
    is_first_ = false;
  }

  std::string out_;
  bool is_first_ = true;
};

}  // namespace kvferry::base
