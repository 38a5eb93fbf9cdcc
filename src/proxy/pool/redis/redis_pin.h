// RedisPin is a connection to a Redis server that is reserved for one client: after WATCH, after
// MULTI if the server queues the transaction, or during a blocking command.
//
//   Idle --take()--> Held --release()--> Leaving --all answered--> Idle
//     |               |  \--connection lost, keys moved--> Lost --release()--> Gone
//     \---closed------|------------------------------------------------------> Gone
//                     \--release() while blocked or in an unknown state------> Gone
//
// The pin resets the client's state with UNWATCH or DISCARD before the next client gets it. If it
// cannot be sure that the connection is clean, it closes the connection instead.
//
// Lifetime: RedisPins owns the pin, and destroys it outside its callbacks once it is Gone.
// Threads: one worker.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/carry_buffer.h"
#include "core/base/check.h"
#include "core/base/intrusive_list.h"
#include "core/call/call.h"
#include "core/call/redis_pin.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/redis_commands/waiting.h"
#include "proxy/backend/backend.h"
#include "proxy/backend/link/link.h"
#include "proxy/pool/pool_context.h"

namespace kvferry::pool {

class RedisPins;
class RedisScripts;
struct IdlePinTag;

/// A blocking command may exceed its own timeout by the pool's timeout plus this much.
inline constexpr base::Millis kWaitGrace{1000};

class RedisPin final : public call::RedisPin,
                       public backend::LinkHost,
                       public call::ReplySink,
                       public base::ListHook<IdlePinTag> {
 public:
  enum class Phase : std::uint8_t { Idle, Held, Lost, Leaving, Gone };

  /// `lane` supplies the connection's settings, and must outlive the pin.
  /// A lane holds a server's connections for one RESP version and database.
  RedisPin(RedisPins& home, const PoolContext& context, backend::Backend& lane);

  /// Reserves the pin for a client. Returns the reason if that fails.
  std::optional<call::FailureKind> take(call::PinUse use);
  /// Takes the pin from its client, because the server was removed or replaced, or the keys have
  /// moved. `why` must be a static string.
  void drop(std::string_view why);
  /// Fails outstanding calls and closes the connection.
  void shut();
  /// Sets the source of the scripts that the server may lack. It must outlive the pin.
  void set_scripts(RedisScripts& scripts) { scripts_ = &scripts; }
  /// Reports that the transaction from execute() was answered without an error.
  void on_executed() {
    pending_cleanup_ =
        pending_cleanup_ == PendingCleanup::Close ? PendingCleanup::Close : PendingCleanup::Nothing;
  }

  Phase phase() const { return phase_; }
  const backend::Backend& lane() const { return lane_; }
  base::SteadyTime idle_since() const { return idle_since_; }
  /// Whether `is_here(key)` holds for every key that the client depends on.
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
  backend::Dialer::Destination destination() const override { return lane_.destination(); }
  const backend::PoolOptions& options() const override { return lane_.options(); }
  std::string_view label() const override { return lane_.label(); }
  backend::BackendStats& stats() override { return lane_.stats(); }
  std::string failure_line(const backend::Failure& failure) const override;
  std::uint64_t random() override { return lane_.random(); }
  bool wants_reconnect() const override { return false; }
  const backend::Greeting& greeting() const override { return lane_.greeting(); }
  void on_version_told(bool has_version) override { lane_.on_version_told(has_version); }
  bool admits_run(std::string_view info) override { return lane_.admits_run(info); }
  void on_link_proven() override;
  void on_link_failed(const backend::Failure& failure) override;
  void on_error_reply(call::Call& call, std::string_view error) override;
  void on_link_stalled(backend::Link& /*link*/) override {}  // It blocks no other client.
  void ask_again(call::Call& /*call*/, std::string_view /*request*/) override { KVF_CHECK(false); }
  void on_link_empty(backend::Link& link) override;

  // call::ReplySink, for the pin's own commands.
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

 private:
  /// The cleanup that the connection needs before another client can use it.
  enum class PendingCleanup : std::uint8_t { Nothing, Unwatch, Discard, Close };
  /// The commands that the pin sends on its own behalf.
  enum class InternalCommand : std::uint8_t { AskId, Undo };

  bool can_write(call::Call& call);
  void write(call::Call& call, std::string_view bytes);
  void say(InternalCommand internal_command, std::string_view bytes);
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
  base::CarryBuffer keys_;                // The client's keys, each preceded by its length.
  std::int64_t client_id_ = 0;            // The connection's CLIENT ID; 0 if unknown.
  std::optional<base::Millis> wait_max_;  // The blocking command's timeout, if it has one.
  std::string_view why_dropped_;
  call::Call* asker_ = nullptr;  // A CLIENT UNBLOCK that waits for client_id_.
  base::SteadyTime idle_since_{};
  base::SteadyTime next_report_at_{};  // Of a READONLY.
  Phase phase_ = Phase::Idle;
  PendingCleanup pending_cleanup_ = PendingCleanup::Nothing;
  call::Unblocking unblocking_ = call::Unblocking::Timeout;  // The mode of asker_.
  call::PinUse use_ = call::PinUse::Transaction;
  bool is_counted_on_ = false;  // The client relies on watched keys or queued commands.
  bool is_asking_id_ = false;
};

}  // namespace kvferry::pool
