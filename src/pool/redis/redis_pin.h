// RedisPin: one connection to a Redis server that belongs to one client for a while: since WATCH,
// since MULTI where the server itself queues, or while a request waits until something comes.
//
//   Idle --take()--> Held --release()--> Leaving --all answered--> Idle
//     |               |  \--connection lost, keys moved--> Lost --release()--> Gone
//     \---closed------|------------------------------------------------------> Gone
//                     \--release() while a request waits, in doubt-----------> Gone
//
// What the client has left behind is undone (UNWATCH, DISCARD) before the next one gets it. A
// connection that may not be as a fresh one is closed instead.
//
// Lifetime:  owned by its RedisPins, which destroys it, outside of its callbacks, once it is Gone.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "backend/backend.h"
#include "backend/link.h"
#include "base/carry_buffer.h"
#include "base/check.h"
#include "base/intrusive_list.h"
#include "call/call.h"
#include "call/redis_pin.h"
#include "pool/pool_context.h"
#include "protocol/redis_commands/request.h"
#include "protocol/redis_commands/waiting.h"

namespace kvferry::pool {

class RedisPins;
class RedisScripts;
struct IdlePinTag;

/// A server that keeps a request waiting longer than it was told is given so much beyond the
/// pool's timeout.
inline constexpr base::Millis kWaitGrace{1000};

class RedisPin final : public call::RedisPin,
                       public backend::LinkHost,
                       public call::ReplySink,
                       public base::ListHook<IdlePinTag> {
 public:
  enum class Phase : std::uint8_t { Idle, Held, Lost, Leaving, Gone };

  /// `lane` says how the connection is set up, and outlives this.
  RedisPin(RedisPins& home, const PoolContext& context, backend::Backend& lane);

  /// Begins to belong to a client. A value is the reason why it cannot.
  std::optional<call::FailureKind> take(call::PinUse use);
  /// The server is gone or another one, or the keys are elsewhere (`why`, a constant): whoever has
  /// it loses it.
  void drop(std::string_view why);
  /// Fails what is outstanding and closes.
  void shut();
  /// What knows the scripts that the server may not; outlives this.
  void set_scripts(RedisScripts& scripts) { scripts_ = &scripts; }
  /// The transaction that was begun by execute() was answered, and not with an error.
  void on_executed() { debt_ = debt_ == Debt::Close ? Debt::Close : Debt::Nothing; }

  Phase phase() const { return phase_; }
  const backend::Backend& lane() const { return lane_; }
  base::SteadyTime idle_since() const { return idle_since_; }
  /// Whether `is_here(key)` for all the keys that its client counts on.
  template <typename IsHere>
  bool has_all_keys(IsHere is_here) const {
    std::string_view rest = keys_.view();
    while (!rest.empty()) {
      std::uint32_t size = 0;
      rest.copy(reinterpret_cast<char*>(&size), sizeof(size));
      if (!is_here(rest.substr(sizeof(size), size))) {
        return false;
      }
      rest.remove_prefix(sizeof(size) + size);
    }
    return true;
  }

  // call::RedisPin
  bool is_lost() const override { return phase_ != Phase::Held; }
  void send(call::Call& call, const redis::Request& request) override;
  void execute(call::Call& call, const redis::Block& block) override;
  void unblock(call::Call& asker, call::Unblocking how) override;
  void release() override;

  // LinkHost
  const net::Address& address() const override { return lane_.address(); }
  const backend::PoolOptions& options() const override { return lane_.options(); }
  std::string_view label() const override { return lane_.label(); }
  backend::BackendStats& stats() override { return lane_.stats(); }
  std::string failure_line(const backend::Failure& failure) const override;
  std::uint64_t random() override { return lane_.random(); }
  bool wants_reconnect() const override { return false; }
  bool secure(net::Stream& stream) override { return lane_.secure(stream); }
  const backend::Greeting& greeting() const override { return lane_.greeting(); }
  void on_version_told(bool has_version) override { lane_.on_version_told(has_version); }
  void on_link_proven(backend::Link& link) override;
  void on_link_failed(backend::Link& link, const backend::Failure& failure) override;
  void on_link_stalled(backend::Link& /*link*/) override {}  // It blocks nobody else.
  void ask_again(call::Call& /*call*/, std::string_view /*request*/) override { KVF_CHECK(false); }
  void on_link_empty(backend::Link& link) override;

  // call::ReplySink, for what it says by itself.
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

 private:
  /// What the server has to forget before somebody else may have the connection.
  enum class Debt : std::uint8_t { Nothing, Unwatch, Discard, Close };
  /// What it says by itself.
  enum class Errand : std::uint8_t { AskId, Undo };

  bool can_write(call::Call& call);
  void write(call::Call& call, std::string_view bytes);
  void say(Errand errand, std::string_view bytes);
  void note_effect(const redis::Request& request);
  std::string spell_out(const redis::Request& request);
  void keep_keys(const redis::Request& request);
  void begin_to_wait(const redis::Waiting& waiting);
  void take_id(const call::ReplyPart& part);
  void end_use();
  void on_closed_link();
  void become_idle();
  void go();

  RedisPins& home_;
  PoolContext context_;
  backend::Backend& lane_;
  backend::Link link_;
  RedisScripts* scripts_ = nullptr;
  base::CarryBuffer keys_;  // Those that its client counts on: of each its length, then its bytes.
  std::int64_t client_id_ = 0;  // What the server calls this connection; 0: that is not known.
  std::optional<base::Millis> wait_max_;  // Of the request that waits; none: for ever.
  std::string_view why_dropped_;
  call::Call* asker_ = nullptr;  // Has called CLIENT UNBLOCK before client_id_ was known.
  base::SteadyTime idle_since_{};
  Phase phase_ = Phase::Idle;
  Debt debt_ = Debt::Nothing;
  call::Unblocking unblocking_ = call::Unblocking::Timeout;  // What asker_ wants.
  call::PinUse use_ = call::PinUse::Transaction;
  bool is_in_multi_ = false;    // The server queues what it is sent.
  bool is_counted_on_ = false;  // The client believes that keys are watched, or commands queued.
  bool is_asking_id_ = false;
};

}  // namespace kvferry::pool
