#include "server/cli/backup/ring_client.h"

#include <fmt/format.h>
#include <thread>
#include <utility>

#include "core/protocol/http/request.h"
#include "ring/model/codec.h"
#include "ring/node/backup_console.h"

namespace kvferry::cli {
namespace {

/// A part leaves room for the other fields of its Import.
constexpr std::size_t kImportPartBytesMax = http::kBodyBytesMax - 64;
constexpr base::Millis kTransferTimeout = ring::kBackupAnswerTimeMax + base::Seconds(30);

}  // namespace

RingClient::RingClient(ConsoleClient& console, std::string address)
    : console_(console), address_(std::move(address)) {}

template <typename Reply>
base::Result<Reply> RingClient::call(const char* path, std::string_view body) {
  const auto response =
      console_.request(path, body, convergence::kBackupMessageBytesMax, kTransferTimeout);
  if (Reply reply; response && convergence::decode(*response, reply)) {
    return reply;
  }
  std::string cause = response ? "" : response.error().text();
  if (response || cause.starts_with("status 404")) {
    cause = "this is no node with backups; run the same release of kvferry on all nodes and here";
  } else if (response.error().code() != base::ErrorCode::Refused) {
    cause += "; check that the node is running";
  }
  return base::Error(base::ErrorCode::Refused, address_ + ": " + cause);
}

base::Result<convergence::RingProfile> RingClient::profile() {
  auto profile =
      call<convergence::RingProfile>(ring::kProfilePath, convergence::kProfileWithPieces);
  if (profile && !profile->error.empty()) {
    return base::Error(base::ErrorCode::Unsupported, profile->error);
  }
  return profile;
}

base::Result<convergence::ExportReply> RingClient::read(const convergence::Export& request) {
  return call<convergence::ExportReply>(ring::kExportPath, convergence::encode(request));
}

void RingClient::report_backup() {
  static_cast<void>(
      console_.request(ring::kBackupDonePath, "{}", http::kBodyBytesMax, kTransferTimeout));
}

base::Result<convergence::ImportReply> RingClient::write_parts(convergence::Import::Kind kind,
                                                               std::string_view bytes) {
  for (convergence::Import part{.kind = kind, .id = random_id()};;
       part.offset += part.bytes.size()) {
    part.bytes = bytes.substr(part.offset, kImportPartBytesMax);
    part.is_last = part.offset + part.bytes.size() == bytes.size();
    auto reply = call<convergence::ImportReply>(ring::kImportPath, convergence::encode(part));
    if (!reply || !reply->error.empty() || part.is_last) {
      return reply;
    }
  }
}

base::Result<std::uint64_t> RingClient::write(convergence::Import::Kind kind,
                                              std::string_view bytes) {
  for (unsigned attempt = 1;; ++attempt) {
    const auto reply = write_parts(kind, bytes);
    if (!reply) {
      return reply.error();
    }
    if (reply->error.empty()) {
      return reply->expired_keys;
    }
    if (!reply->may_retry || attempt == kTransferAttemptsMax) {
      return base::Error(base::ErrorCode::Refused, reply->error);
    }
    std::this_thread::sleep_for(kTransferRetryPause);
  }
}

}  // namespace kvferry::cli
