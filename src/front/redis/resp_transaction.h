// RespTransaction: what a client has said since MULTI.
//
//   Open --command refused--> Failed     EXEC is refused; commands are queued for nothing
//     \--------idle too long--> Dropped   the same, and nothing is kept
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "call/target.h"
#include "front/resp_options.h"
#include "net/loop.h"
#include "net/timer.h"
#include "protocol/redis_commands/request.h"

namespace kvferry::front {

inline constexpr std::string_view kTransactionTooLarge =
    "ERR kvferry: the transaction is larger than is kept here";

class RespTransaction {
 public:
  enum class Phase : std::uint8_t { Open, Failed, Dropped };

  /// `on_idle` is called when nothing was added for options.idle_max.
  RespTransaction(net::Loop& loop, const TransactionOptions& options, net::Timer::Callback on_idle)
      : loop_(loop), options_(options), timer_(on_idle) {
    restart_timer();
  }

  /// False: the limits are reached, and it was not taken.
  bool add(const redis::Command& command, std::uint32_t arg_count, std::string_view bytes) {
    if (phase_ == Phase::Dropped) {
      return true;
    }
    if (!count(bytes.size())) {
      return false;
    }
    commands_.push_back({.command = &command,
                         .arg_count = arg_count,
                         .begin = bytes_.size(),
                         .size_bytes = bytes.size()});
    bytes_.append(bytes);
    return true;
  }
  /// As add(), for a command that the server queues: nothing of it is kept.
  bool count(std::size_t size_bytes) {
    if (size_ >= options_.commands_max || size_bytes_ + size_bytes > options_.bytes_max) {
      return false;
    }
    restart_timer();
    ++size_;
    size_bytes_ += size_bytes;
    return true;
  }
  /// A command was refused: EXEC will be, too.
  void fail() noexcept { phase_ = phase_ == Phase::Open ? Phase::Failed : phase_; }
  /// Its time is over: nothing is kept.
  void drop() noexcept {
    phase_ = Phase::Dropped;
    std::vector<redis::QueuedCommand>().swap(commands_);
    std::string().swap(bytes_);
    size_ = 0;
  }
  Phase phase() const noexcept { return phase_; }
  /// How many commands were queued.
  std::size_t size() const noexcept { return size_; }
  /// Where its keys are, for the target.
  call::BlockPlace& place() noexcept { return place_; }
  /// SELECT is among its commands: the database that they leave behind.
  void select(std::uint32_t database) noexcept { selected_ = database; }
  std::optional<std::uint32_t> selected() const noexcept { return selected_; }
  /// Those that are kept.
  redis::Block block(resp::Version version, std::uint32_t database) const noexcept {
    return {.commands = commands_, .bytes = bytes_, .version = version, .database = database};
  }

 private:
  void restart_timer() {
    if (options_.idle_max) {
      loop_.timers().arm(timer_, loop_.now() + *options_.idle_max);
    }
  }

  net::Loop& loop_;
  TransactionOptions options_;
  net::Timer timer_;
  std::vector<redis::QueuedCommand> commands_;
  std::string bytes_;
  std::size_t size_ = 0;
  std::uint64_t size_bytes_ = 0;
  call::BlockPlace place_;
  std::optional<std::uint32_t> selected_;
  Phase phase_ = Phase::Open;
};

}  // namespace kvferry::front
