// Converts between the errors of the library's interface and those of the other modules.
//
// Threads: pure functions.
#pragma once

#include <kvferry/result.h>

#include "core/base/result.h"

namespace kvferry::embed {

inline Error public_error(const base::Error& error) {
  switch (error.code()) {
    case base::ErrorCode::InvalidInput:
    case base::ErrorCode::NotFound:
      return {ErrorCode::InvalidInput, error.text()};
    case base::ErrorCode::Unsupported:
      return {ErrorCode::Unsupported, error.text()};
    case base::ErrorCode::Exhausted:
      return {ErrorCode::Overloaded, error.text()};
    case base::ErrorCode::Refused:
    case base::ErrorCode::TimedOut:
    case base::ErrorCode::System:
      break;
  }
  return {ErrorCode::System, error.text()};
}

inline Status public_status(const base::Result<void>& result) {
  return result ? Status(kOk) : Status(public_error(result.error()));
}

}  // namespace kvferry::embed
