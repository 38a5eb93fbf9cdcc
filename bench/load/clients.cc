#include "load/clients.h"

#include <cerrno>
#include <cstdio>
#include <cstring>

#include "load/resp_traffic.h"

namespace kvferry::load {
namespace {

constexpr std::size_t kReadBytes = std::size_t{256} * 1024;
constexpr std::size_t kErrorKeysMax = 200'000;
constexpr std::uint64_t kReconnectPauseNs = kNanosPerSecond / 20;

}  // namespace

Clients::Clients(const Options& options, Listener& listener, Report& report)
    : options_(options),
      listener_(listener),
      report_(report),
      dataset_(options),
      maker_(options, dataset_),
      input_(kReadBytes, '\0') {}

bool Clients::open(Connection& connection) {
  if (connection.socket.connect(address_)) {
    return true;
  }
  ++report_.connect_failures;
  connection.retry_ns = now_nanos() + kReconnectPauseNs;
  return false;
}

bool Clients::connect_all() {
  const auto address = address_of(options_.host, options_.port);
  if (!address) {
    static_cast<void>(std::fputs("kvferry-load: --host must be an IPv4 address\n", stderr));
    return false;
  }
  address_ = *address;
  for (std::size_t i = 0; i < options_.connections; ++i) {
    if (!open(connections_.emplace_back(poller_)) && !options_.reconnect) {
      static_cast<void>(
          std::fprintf(stderr, "kvferry-load: connection %zu: %s\n", i, std::strerror(errno)));
      return false;
    }
  }
  now_ns_ = last_byte_ns_ = start_ns_ = now_nanos();
  return true;
}

void Clients::reopen_closed(std::uint64_t now_ns) {
  now_ns_ = now_ns;
  for (Connection& connection : connections_) {
    if (connection.socket.is_open() || now_ns_ < connection.retry_ns) {
      continue;
    }
    if (open(connection)) {
      listener_.on_ready(connection, now_ns_);
    } else {
      note_bad();
    }
  }
}

bool Clients::enqueue(Connection& connection, std::uint64_t sent_ns) {
  Pending& pending = connection.window.next_free();
  if (!maker_.make(connection.socket.output(), pending)) {
    return false;
  }
  pending.sent_ns = sent_ns;
  connection.window.push();
  ++in_flight_;
  return true;
}

void Clients::poll(std::uint64_t deadline_ns) {
  for (const epoll_event& event : poller_.wait_until(deadline_ns)) {
    Connection& connection = *static_cast<Connection*>(event.data.ptr);
    if ((event.events & EPOLLOUT) != 0) {
      connection.socket.flush();
      now_ns_ = now_nanos();
    }
    if ((event.events & ~static_cast<std::uint32_t>(EPOLLOUT)) != 0) {
      on_readable(connection);
    }
    if (has_failed_) {
      return;
    }
    if (connection.socket.is_open()) {
      listener_.on_ready(connection, now_ns_);
    }
  }
}

void Clients::on_readable(Connection& connection) {
  const auto bytes = connection.socket.receive(input_);
  now_ns_ = now_nanos();
  if (!bytes) {
    on_end(connection);
  } else if (!bytes->empty()) {
    last_byte_ns_ = now_ns_;
    connection.unread.append(*bytes);
    read_replies(connection);
  }
}

void Clients::read_replies(Connection& connection) {
  const auto read = options_.resp ? &read_resp_reply : &read_reply;
  const std::string_view all = connection.unread;
  std::size_t used = 0;
  while (used < all.size()) {
    if (connection.window.size() == 0) {
      on_wrong(connection, "bytes that no request asked for");
      return;
    }
    Pending& pending = connection.window.oldest();
    const ReplyStep step = read(all.substr(used), options_.verify, dataset_, pending);
    if (step.event == ReplyEvent::NeedMore) {
      break;
    }
    if (step.event == ReplyEvent::Wrong) {
      on_wrong(connection, step.text);
      return;
    }
    used += step.used_bytes;
    if (step.event == ReplyEvent::Refused) {
      note_refusal(pending, step.text);
    }
    if (step.event != ReplyEvent::Partial) {
      answer(connection, step.event == ReplyEvent::Answered);
    }
  }
  connection.unread.erase(0, used);
}

void Clients::answer(Connection& connection, bool is_good) {
  listener_.on_answer(connection.window.oldest(), is_good, now_ns_);
  connection.window.pop();
  --in_flight_;
}

void Clients::on_wrong(Connection& connection, std::string_view text) {
  ++report_.wrong;
  count_text(report_.wrongs, text);
  has_failed_ = has_failed_ || !options_.verify;
  on_end(connection);
}

void Clients::on_end(Connection& connection) {
  note_bad();
  ++report_.closed;
  report_.lost += connection.window.size();
  in_flight_ -= connection.window.size();
  has_failed_ = has_failed_ || !options_.reconnect;
  connection.socket.close();
  connection.retry_ns = now_ns_ + kReconnectPauseNs;
  connection.window = {};
  connection.unread.clear();
}

void Clients::note_bad() {
  report_.last_bad_s = seconds_of(now_ns_ - start_ns_);
}

void Clients::note_refusal(const Pending& pending, std::string_view text) {
  note_bad();
  ++report_.refused;
  count_text(report_.refusals, text);
  for (const std::uint32_t number : pending.keys) {
    if (options_.error_keys && report_.error_keys.size() < kErrorKeysMax) {
      report_.error_keys.insert(dataset_.key_of(number));
    }
  }
}

}  // namespace kvferry::load
