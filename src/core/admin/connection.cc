#include "core/admin/connection.h"

#include <utility>

#include "core/base/check.h"
#include "core/net/locality.h"
#include "core/net/tls_filter.h"

namespace kvferry::admin {
namespace {

constexpr base::Millis kResponsePollInterval{10};

}  // namespace

AdminServer::Connection::Connection(AdminServer& server, net::StreamPtr stream,
                                    const net::Address& peer)
    : server_(server),
      stream_(std::move(stream)),
      caller_{.address = peer, .is_on_this_host = net::has_local_peer(stream_->fd())},
      deadline_(net::Timer::Callback::to<&Connection::on_idle>(this)),
      poll_timer_(net::Timer::Callback::to<&Connection::on_poll>(this)) {
  stream_->set_handler(*this);
  stream_->set_drain_notice(kAdminOutputBytesMax);
  push_deadline();
}

void AdminServer::Connection::on_data(std::string_view bytes) {
  if (phase_ == Phase::Closing) {
    return;
  }
  const net::TlsContextPtr& tls = server_.options_.tls;
  if (!std::exchange(has_input_, true) && tls != nullptr && net::begins_tls(bytes)) {
    caller_.uses_tls = true;
    if (!net::TlsFilter::take_over(*stream_, tls, bytes)) {
      server_.forget(*this);
    }
    return;
  }
  input_ += bytes;
  if (phase_ == Phase::Reading) {
    answer_requests();
  }
}

void AdminServer::Connection::on_end() {
  has_ended_ = true;
  if (phase_ == Phase::Reading) {
    close_after_answers();
  }
}

void AdminServer::Connection::on_closed(int /*error*/) {
  server_.forget(*this);
}

void AdminServer::Connection::on_drained() {
  if (phase_ != Phase::Waiting) {
    return;
  }
  phase_ = Phase::Reading;
  push_deadline();
  answer_requests();
  if (phase_ != Phase::Reading) {
    return;
  }
  if (has_ended_) {
    close_after_answers();
  } else {
    stream_->resume_reading();
  }
}

void AdminServer::Connection::on_poll() {
  push_deadline();
  http::Response response;
  if (!complete_(response)) {
    server_.loop_.timers().arm(poll_timer_, server_.loop_.now() + kResponsePollInterval);
    return;
  }
  complete_ = nullptr;
  send(std::move(response), pending_framing_);
  phase_ = Phase::Waiting;
  on_drained();
}

void AdminServer::Connection::answer_requests() {
  while (phase_ == Phase::Reading) {
    send_body();
    if (body_.empty() && !keeps_alive_) {
      close_after_answers();
    } else if (stream_->output_bytes() > kAdminOutputBytesMax) {
      phase_ = Phase::Waiting;
      stream_->pause_reading();
    } else if (!answer_next()) {
      return;
    }
  }
}

bool AdminServer::Connection::answer_next() {
  const http::RequestParser::Outcome outcome = parser_.parse(input_);
  if (outcome.is_need_more()) {
    if (parser_.wants_continue() && !sent_continue_) {
      sent_continue_ = true;
      stream_->write(http::kContinue);
    }
    return false;
  }
  if (outcome.is_failed()) {
    send({.status = http::status_of(outcome.error()),
          .body = std::string(http::text_of(outcome.error())) + "\n"},
         {.keep_alive = false});
    return true;
  }
  const http::Request& request = outcome.value();
  send(server_.answer(request, caller_), {.keep_alive = request.keep_alive,
                                          .is_http10 = request.is_http10,
                                          .is_head = request.method == "HEAD"});
  input_.erase(0, request.size_bytes);
  sent_continue_ = false;
  push_deadline();
  return true;
}

void AdminServer::Connection::send(http::Response response, const http::ResponseFraming& framing) {
  if (response.complete) {
    complete_ = std::move(response.complete);
    pending_framing_ = framing;
    phase_ = Phase::Pending;
    stream_->pause_reading();
    server_.loop_.timers().arm(poll_timer_, server_.loop_.now() + kResponsePollInterval);
    return;
  }
  std::string head;
  http::compose_response(
      head, response,
      {.keep_alive = framing.keep_alive, .is_http10 = framing.is_http10, .is_head = true});
  stream_->write(head);
  keeps_alive_ = framing.keep_alive;
  if (!framing.is_head && response.status != 204) {
    body_ = std::move(response.body);
  }
}

void AdminServer::Connection::send_body() {
  if (body_.empty()) {
    return;
  }
  // The window exceeds the drain notice, so on_drained() follows unless the body ends here.
  const std::string_view window =
      std::string_view(body_).substr(body_queued_bytes_, 4 * kAdminOutputBytesMax);
  stream_->write(window);
  body_queued_bytes_ += window.size();
  if (body_queued_bytes_ == body_.size()) {
    std::string().swap(body_);
    body_queued_bytes_ = 0;
  }
}

void AdminServer::Connection::close_after_answers() {
  KVF_DCHECK(phase_ != Phase::Closing);
  phase_ = Phase::Closing;
  std::string().swap(input_);
  push_deadline();
  stream_->close_after_output();
}

void AdminServer::Connection::push_deadline() {
  server_.note_activity(*this);
  server_.loop_.timers().arm(deadline_, server_.loop_.now() + server_.options_.idle_timeout);
}

}  // namespace kvferry::admin
