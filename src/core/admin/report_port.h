// ReportPort: sends a report to every client that connects, and closes the connection. nutcracker's
// stats port works this way.
//
// Limits:  It serves kReportConnectionsMax connections, each for at most kReportTimeout.
// Threads: Only the loop's thread may use it.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <utility>

#include "core/base/clock.h"
#include "core/base/result.h"
#include "core/net/address.h"
#include "core/net/loop.h"

namespace kvferry::admin {

inline constexpr std::size_t kReportConnectionsMax = 16;
inline constexpr base::Millis kReportTimeout{10000};

class ReportPort final : private net::AcceptHandler {
 public:
  /// Starts listening, or returns the error of Loop::listen(). `loop` must outlive the port.
  /// `compose` runs on the loop's thread once for each client that is served, and returns the
  /// report.
  static base::Result<std::unique_ptr<ReportPort>> open(net::Loop& loop,
                                                        const net::Address& address,
                                                        std::function<std::string()> compose);
  ReportPort(const ReportPort&) = delete;
  ReportPort& operator=(const ReportPort&) = delete;
  ~ReportPort();

  const net::Address& address() const noexcept { return listener_->address(); }

 private:
  class Delivery;

  explicit ReportPort(std::function<std::string()> compose);
  void on_accepted(net::StreamPtr stream, const net::Address& peer) override;

  std::function<std::string()> compose_;
  std::list<Delivery> deliveries_;
  std::unique_ptr<net::Listener> listener_;
};

}  // namespace kvferry::admin
