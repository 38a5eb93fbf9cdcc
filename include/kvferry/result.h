// Result: a value or an error. No function of the library reports a failure by an exception.
#pragma once

#include <string>
#include <utility>
#include <variant>

namespace kvferry {

/// Later versions may add codes.
enum class ErrorCode {
  InvalidInput,    // A configuration, request or reply is malformed.
  Unsupported,     // The input is valid, but it cannot be used here.
  WrongState,      // The server is not running, or the calling thread may not wait.
  Overloaded,      // A limit was reached. The call may succeed later.
  ConnectionLost,  // The client's session has ended. The request may have run.
  System,          // The operating system refused something, such as an address.
};

struct Error {
  ErrorCode code = ErrorCode::System;
  std::string message{};  // For people. The wording may change between versions.
};

template <typename T>
class [[nodiscard]] Result {
 public:
  // NOLINTNEXTLINE(google-explicit-constructor): a function returns its value as it is.
  Result(T value) : state_(std::in_place_index<0>, std::move(value)) {}
  // NOLINTNEXTLINE(google-explicit-constructor): a function returns its error as it is.
  Result(Error error) : state_(std::in_place_index<1>, std::move(error)) {}

  bool has_value() const noexcept { return state_.index() == 0; }
  explicit operator bool() const noexcept { return has_value(); }

  /// Requires: has_value().
  T& value() & { return std::get<0>(state_); }
  const T& value() const& { return std::get<0>(state_); }
  T value() && { return std::get<0>(std::move(state_)); }
  /// Requires: !has_value().
  const Error& error() const { return std::get<1>(state_); }

 private:
  std::variant<T, Error> state_;
};

/// The result of a function that has no value to return. `Status(kOk)` is a success.
using Status = Result<std::monostate>;
inline constexpr std::monostate kOk{};

}  // namespace kvferry
