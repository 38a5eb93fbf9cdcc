// Two sides of connections between nodes, over real sockets on one loop: a node that answers by
// itself or when the test says so, and one whose every byte the test writes.
#pragma once

#include <algorithm>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/check.h"
#include "core/call/call.h"
#include "core/net/loop.h"
#include "ring/peer/peer_link.h"
#include "ring/peer/peer_session.h"
#include "tests/support/loop_rig.h"
#include "tests/support/recording_sink.h"
#include "tests/support/tests_folder.h"
#include "tests/unit/core/protocol/dnode/ring_key_file.h"

namespace kvferry::ring::test {

using kvferry::test::LoopRig;

inline const std::string kGet = "*2\r\n$3\r\nGET\r\n$1\r\na\r\n";

inline std::string request_of(std::string_view value) {
  return "*2\r\n$4\r\nECHO\r\n$" + std::to_string(value.size()) + "\r\n" + std::string(value) +
         "\r\n";
}
inline std::string reply_of(std::string_view value) {
  return "$" + std::to_string(value.size()) + "\r\n" + std::string(value) + "\r\n";
}

/// The key of recorded connections. `data` is test::tests_folder().
inline std::shared_ptr<const dnode::RingKey> open_ring_key(const std::string& data) {
  const kvferry::test::TempFolder folder;
  auto key = dnode::RingKey::open(dnode::test::write_ring_key(folder, data));
  KVF_CHECK(key.has_value());
  return std::make_shared<const dnode::RingKey>(std::move(key).value());
}

/// Accepts sessions. Unless calls are held, each is answered with its last word.
class Node final : public PeerSessionHost, public net::AcceptHandler {
 public:
  Node(LoopRig& rig, call::CallPool& calls, PeerSessionOptions options = {})
      : rig_(rig), calls_(calls), options_(std::move(options)) {
    auto listener = rig.loop->listen(LoopRig::loopback(), {}, *this);
    KVF_CHECK(listener.has_value());
    listener_ = std::move(listener).value();
  }
  ~Node() {
    for (const auto& session : sessions_) {
      session->shut("the test ends");
    }
    rig_.run_until([&] { return sessions_.empty(); });
  }

  const net::Address& address() const { return listener_->address(); }
  PeerSession& session() { return *sessions_.front(); }
  std::size_t session_count() const { return sessions_.size(); }

  void answer(call::Call& call, std::string_view bytes) const {
    call.sink->on_reply(
        call,
        call::ReplyPart{
            .bytes = bytes, .code = memcache::ReplyCode::Value, .is_first = true, .is_last = true});
  }
  /// Answers the call that is held at `index`.
  void answer_held(std::size_t index, std::string_view bytes) {
    answer(*std::exchange(held.at(index), nullptr), bytes);
  }

  void on_accepted(net::StreamPtr stream, const net::Address& /*peer*/) override {
    sessions_.push_back(std::make_unique<PeerSession>(*this, *rig_.loop, calls_, stats,
                                                      std::move(stream), options_, ++lane_));
  }
  void on_peer_request(call::Call& call, const PeerRequest& request) override {
    requests.emplace_back((request.is_forward ? "forward " : "") + std::string(request.bytes));
    if (holds) {
      held.push_back(&call);
    } else if (request.memcache != nullptr) {
      answer(call, "STORED\r\n");
    } else {
      answer(call, reply_of(request.args.back()));
    }
  }
  void on_peer_gossip(std::string_view payload) override { gossip.emplace_back(payload); }
  void on_peer_session_over(PeerSession& session, std::string_view reason) override {
    ends.emplace_back(reason);
    std::erase_if(sessions_, [&](const auto& one) { return one.get() == &session; });
  }

  PeerStats stats;
  std::vector<std::string> requests;
  std::vector<std::string> gossip;
  std::vector<std::string> ends;  // Reasons.
  std::deque<call::Call*> held;
  bool holds = false;

 private:
  LoopRig& rig_;
  call::CallPool& calls_;
  PeerSessionOptions options_;
  std::unique_ptr<net::Listener> listener_;
  std::vector<std::unique_ptr<PeerSession>> sessions_;
  std::uint64_t lane_ = 0;
};

/// One side of a connection as plain bytes. It dials, or takes the last connection that came.
class RawPeer final : public net::StreamHandler, public net::AcceptHandler {
 public:
  explicit RawPeer(LoopRig& rig) : rig_(rig) {}

  void dial(const net::Address& address) {
    auto stream = rig_.loop->connect(address, {}, *this);
    KVF_CHECK(stream.has_value());
    stream_ = std::move(stream).value();
  }
  void listen() {
    auto listener = rig_.loop->listen(LoopRig::loopback(), {}, *this);
    KVF_CHECK(listener.has_value());
    listener_ = std::move(listener).value();
  }
  const net::Address& address() const { return listener_->address(); }

  void write(std::string_view bytes) { stream_->write(bytes); }
  void write_frame(std::uint64_t id, int type, std::string_view payload) {
    write("   $2014$ " + std::to_string(id) + " " + std::to_string(type) + " 0 1 1 *1 d *" +
          std::to_string(payload.size()) + "\r\n" + std::string(payload));
  }
  void close() { stream_.reset(); }

  /// Waits until so many bytes have come, and gives them.
  std::string read(std::size_t bytes) {
    rig_.run_until([&] { return received.size() >= bytes || is_closed; });
    return std::exchange(received, {});
  }
  bool await_end() {
    return rig_.run_until([&] { return is_closed; });
  }

  void on_accepted(net::StreamPtr stream, const net::Address& /*peer*/) override {
    stream_ = std::move(stream);
    stream_->set_handler(*this);
    ++connections;
    is_closed = false;
  }
  void on_data(std::string_view bytes) override { received += bytes; }
  void on_end() override { on_closed(0); }
  void on_closed(int /*error*/) override {
    is_closed = true;
    stream_.reset();
  }

  std::string received;
  int connections = 0;
  bool is_closed = false;

 private:
  LoopRig& rig_;
  std::unique_ptr<net::Listener> listener_;
  net::StreamPtr stream_;
};

}  // namespace kvferry::ring::test
