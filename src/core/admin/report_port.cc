#include "core/admin/report_port.h"

#include <string_view>

#include "core/net/stream.h"
#include "core/net/timer.h"

namespace kvferry::admin {

class ReportPort::Delivery final : public net::StreamHandler {
 public:
  Delivery(ReportPort& port, net::StreamPtr stream)
      : port_(port),
        stream_(std::move(stream)),
        deadline_(net::Timer::Callback::to<&Delivery::end>(this)) {
    stream_->set_handler(*this);
    stream_->write(port.compose_());
    stream_->close_after_output();
    stream_->loop().timers().arm(deadline_, stream_->loop().now() + kReportTimeout);
  }

  void on_data(std::string_view /*bytes*/) override {}
  void on_end() override {}
  void on_closed(int /*error*/) override { end(); }

 private:
  /// Destroys this object.
  void end() {
    port_.deliveries_.remove_if([this](const Delivery& each) { return &each == this; });
  }

  ReportPort& port_;
  net::StreamPtr stream_;
  net::Timer deadline_;
};

ReportPort::ReportPort(std::function<std::string()> compose) : compose_(std::move(compose)) {}

ReportPort::~ReportPort() = default;

base::Result<std::unique_ptr<ReportPort>> ReportPort::open(net::Loop& loop,
                                                           const net::Address& address,
                                                           std::function<std::string()> compose) {
  std::unique_ptr<ReportPort> port(new ReportPort(std::move(compose)));
  // nutcracker shares the port, so several instances start even if all have the default one.
  auto listener = loop.listen(address, {.reuse_port = true}, *port);
  if (!listener) {
    return std::move(listener).error();
  }
  port->listener_ = std::move(listener).value();
  return port;
}

void ReportPort::on_accepted(net::StreamPtr stream, const net::Address& /*peer*/) {
  if (deliveries_.size() < kReportConnectionsMax) {
    deliveries_.emplace_back(*this, std::move(stream));
  }
}

}  // namespace kvferry::admin
