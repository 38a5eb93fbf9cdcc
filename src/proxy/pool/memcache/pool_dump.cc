#include "proxy/pool/memcache/pool_dump.h"

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include "core/protocol/memcache/token_walker.h"
#include "proxy/backend/command_connection.h"

namespace kvferry::pool {
namespace {

/// A line has one key, which URI encoding may make three times as long, and a few numbers.
constexpr std::size_t kDumpLineBytesMax = 4096;
/// memcached refuses a dump while its crawler does other work, so the request is repeated.
constexpr base::Millis kBusyCrawlerWait{100};

bool is_item_line(std::string_view line) {
  return line.starts_with("key=") || line.starts_with("mg ");
}

}  // namespace

bool PoolDump::is_for(const memcache::Request& request) {
  const std::string_view form = memcache::token_at(request.line_text(), 1);
  return request.command == memcache::Command::LruCrawler &&
         (form == "metadump" || form == "mgdump");
}

PoolDump::PoolDump(net::Loop& loop, std::shared_ptr<const PoolSnapshot> snapshot, call::Call& call,
                   std::optional<std::size_t> index, Finished finished)
    : loop_(loop),
      snapshot_(std::move(snapshot)),
      call_(call),
      finished_(finished),
      request_("lru_crawler metadump hash\r\n"),
      closing_line_("END\r\n"),
      only_server_(index),
      silence_timer_(net::Timer::Callback::to<&PoolDump::on_silence>(this)),
      retry_timer_(net::Timer::Callback::to<&PoolDump::send_request>(this)) {}

PoolDump::PoolDump(net::Loop& loop, std::shared_ptr<const PoolSnapshot> snapshot, call::Call& call,
                   const memcache::Request& request, Finished finished)
    : PoolDump(loop, std::move(snapshot), call, std::nullopt, finished) {
  const std::string_view form = memcache::token_at(request.line_text(), 1);
  const std::string_view classes = memcache::token_at(request.line_text(), 2);
  // Replace `hash` with `all`, because with it memcached 1.6.18 holds an item lock while it waits
  // for its reader.
  request_.assign("lru_crawler ").append(form).append(" ");
  request_.append(classes == "hash" ? "all" : classes).append("\r\n");
  closing_line_ = form == "mgdump" ? "EN\r\n" : "END\r\n";
}

void PoolDump::start() {
  call_.source = this;
  if (std::ranges::all_of(snapshot_->health,
                          [this](const auto& each) { return is_ejected(*each); })) {
    finish("SERVER_ERROR kvferry: no usable backend\r\n", call::not_sent(call::FailureKind::Down));
    return;
  }
  ask_next_server();
}

void PoolDump::shut() {
  fail(call::FailureKind::Draining, "kvferry is shutting down");
}

bool PoolDump::is_ejected(const backend::BackendHealth& health) const {
  return snapshot_->options.on_down != backend::OnDown::Keep && health.is_down();
}

bool PoolDump::is_listed(std::size_t server) const {
  if (only_server_) {
    return server == *only_server_;
  }
  const auto& addresses = snapshot_->addresses;
  // A pool may have one server under several names.
  const bool is_alias = addresses[server].is_set() &&
                        &*std::ranges::find(addresses, addresses[server]) != &addresses[server];
  return !is_ejected(*snapshot_->health[server]) && !is_alias;
}

void PoolDump::ask_next_server() {
  const auto& addresses = snapshot_->addresses;
  while (server_ < addresses.size() && !is_listed(server_)) {
    ++server_;
  }
  if (server_ == addresses.size()) {
    finish(std::string(closing_line_), {});
    return;
  }
  if (!addresses[server_].is_set()) {
    fail(call::FailureKind::Down, "it has no address");
    return;
  }
  auto opened = loop_.connect(addresses[server_], net::ConnectOptions{}, *this);
  if (!opened) {
    fail(call::FailureKind::Down, opened.error().text());
    return;
  }
  stream_ = std::move(opened).value();
  const placement::ServerOptions& server = snapshot_->options.servers[server_];
  const net::TlsContextPtr tls = snapshot_->tls_of(server_);
  if (tls != nullptr && !stream_->start_tls(tls, server.host)) {
    fail(call::FailureKind::Down, "cannot start TLS");
    return;
  }
  input_.clear();
  // memcached refuses a dump that is pipelined behind a login, so take_lines() sends it later.
  const backend::Greeting login = backend::greeting_of(snapshot_->options, server);
  stream_->write(login.empty() ? request_ : login.bytes());
  await_server();
}

void PoolDump::send_request() {
  stream_->write(request_);
}

void PoolDump::await_server() {
  loop_.timers().arm(silence_timer_, loop_.now() + snapshot_->options.body_timeout);
}

void PoolDump::on_data(std::string_view bytes) {
  input_.append(bytes);
  take_lines();
}

void PoolDump::take_lines() {
  while (pass_items()) {
    const std::size_t line_end = input_.find('\n');
    if (line_end == std::string::npos && input_.size() <= kDumpLineBytesMax) {
      return;
    }
    if (input_.starts_with(closing_line_)) {
      stream_.reset();
      retry_timer_.cancel();
      ++server_;
      ask_next_server();
      return;
    }
    const bool is_busy = input_.starts_with("BUSY");
    const bool has_logged_in = input_.starts_with("STORED");
    const bool is_confirmation = has_logged_in || input_.starts_with("OK");
    if (line_end == std::string::npos || (!is_busy && !is_confirmation)) {
      fail(call::FailureKind::BadReply, "it answered " + backend::quote_reply(input_));
      return;
    }
    if (is_busy) {
      loop_.timers().arm(retry_timer_, loop_.now() + kBusyCrawlerWait);
    } else if (has_logged_in) {
      send_request();
    }
    input_.erase(0, line_end + 1);
  }
}

bool PoolDump::pass_items() {
  const std::string_view input = input_;
  std::size_t size = 0;
  while (is_item_line(input.substr(size)) && input.find('\n', size) != std::string_view::npos) {
    size = input.find('\n', size) + 1;
  }
  if (size == 0) {
    return true;
  }
  const call::Flow flow = call_.sink->on_reply(call_, {.bytes = input.substr(0, size),
                                                       .code = memcache::ReplyCode::Other,
                                                       .is_first = !std::exchange(has_begun_, true),
                                                       .is_last = false});
  input_.erase(0, size);
  if (flow == call::Flow::Pause) {
    stream_->pause_reading();
    silence_timer_.cancel();
    return false;
  }
  await_server();
  return true;
}

void PoolDump::resume(call::Call& /*call*/) {
  stream_->resume_reading();
  await_server();
  take_lines();
}

void PoolDump::discard(call::Call& /*call*/) {
  finish({}, {});
}

void PoolDump::on_end() {
  fail(call::FailureKind::Down, "it closed the connection");
}

void PoolDump::on_closed(int error) {
  fail(call::FailureKind::Down,
       error == EPROTO ? "TLS error" : std::generic_category().message(error));
}

void PoolDump::on_silence() {
  fail(call::FailureKind::Timeout, "it was silent or busy for longer than body_timeout");
}

void PoolDump::fail(call::FailureKind kind, std::string_view reason) {
  finish("SERVER_ERROR kvferry: cannot list the keys of backend " +
             snapshot_->options.servers[server_].label + ": " + std::string(reason) + "\r\n",
         call::outcome_unknown(kind));
}

void PoolDump::finish(const std::string& line, call::Failure failure) {
  call::Call& call = call_;
  const call::ReplyPart part{.bytes = line,
                             .code = failure && !has_begun_ ? memcache::ReplyCode::ServerError
                                                            : memcache::ReplyCode::Other,
                             .is_first = !has_begun_,
                             .is_last = true,
                             .failure = failure};
  finished_(*this);  // This destroys the object.
  call.sink->on_reply(call, part);
}

}  // namespace kvferry::pool
