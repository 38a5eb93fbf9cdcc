// ClientTable: a record for each client that has recently sent a request.
//
// Nothing reports the end of a connection, so the table forgets idle records when it has grown.
// `Record` has a function is_idle().
//
// Lifetime: A reference to an idle record is valid until the next call of of().
// Threads:  one worker.
#pragma once

#include <algorithm>
#include <cstddef>
#include <unordered_map>

#include "core/call/call.h"

namespace kvferry::convergence {

template <typename Record>
class ClientTable {
 public:
  /// Returns the client's record. A new one is constructed from `args`.
  template <typename... Args>
  Record& of(call::ClientId id, Args&... args) {
    if (last_ != nullptr && id == last_id_) {
      return *last_;
    }
    if (records_.size() >= kept_) {
      std::erase_if(records_, [](const auto& one) { return one.second.is_idle(); });
      kept_ = std::max(kKeptMin, 2 * records_.size());
    }
    last_id_ = id;
    last_ = &records_.try_emplace(id, args...).first->second;
    return *last_;
  }

 private:
  /// Idle clients are forgotten when there are this many, or twice as many as were left last time.
  static constexpr std::size_t kKeptMin = 1024;

  std::unordered_map<call::ClientId, Record> records_;
  std::size_t kept_ = kKeptMin;
  // A client's requests and replies come in runs.
  call::ClientId last_id_ = 0;
  Record* last_ = nullptr;
};

}  // namespace kvferry::convergence
