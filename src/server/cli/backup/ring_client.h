// RingClient: the blocking requests of a backup or a restore to one node's console.
//
// Errors:  each says what to do.
// Threads: one.
#pragma once

#include <cstdint>
#include <random>
#include <string>
#include <string_view>

#include "ring/model/backup.h"
#include "server/cli/ring/console_client.h"

namespace kvferry::cli {

/// A range of a backup, or a chunk of a restore, is tried this often, with pauses between.
inline constexpr unsigned kTransferAttemptsMax = 6;
inline constexpr base::Millis kTransferRetryPause{500};

class RingClient {
 public:
  /// `console` must outlive the client.
  RingClient(ConsoleClient& console, std::string address);

  base::Result<convergence::RingProfile> profile();
  base::Result<convergence::ExportReply> read(const convergence::Export& request);
  /// Returns how many keys were left out because they have expired.
  base::Result<std::uint64_t> write(convergence::Import::Kind kind, std::string_view bytes);
  /// Lets the node record the time of a backup. A node of an earlier release does not.
  void report_backup();
  std::uint64_t random_id() { return std::uniform_int_distribution<std::uint64_t>()(random_); }

 private:
  template <typename Reply>
  base::Result<Reply> call(const char* path, std::string_view body);
  base::Result<convergence::ImportReply> write_parts(convergence::Import::Kind kind,
                                                     std::string_view bytes);

  ConsoleClient& console_;
  std::string address_;
  std::random_device random_;
};

}  // namespace kvferry::cli
