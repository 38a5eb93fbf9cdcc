#include "store/script/lua/sandbox.h"

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <random>
#include <utility>

#include "core/base/check.h"
#include "store/script/cpu_time.h"
#include "store/script/limits.h"

namespace kvferry::script {
namespace {

/// The hook checks the limits at each call of a function, and after this many instructions.
constexpr int kInstructionsPerCheck = 1000;
/// One instruction, such as a comparison, can read the whole of a large string. While the state has
/// a large block, the checks are therefore more frequent.
constexpr int kSlowInstructionsPerCheck = 4;
constexpr std::size_t kLargeBlockBytes = std::size_t{128} << 10;
/// Reading the CPU time takes a system call, so it counts only from this age of the work.
constexpr base::Millis kUnmeasuredTime{10};
/// Compiling can take quadratic time, so the limits are checked after each piece of this size.
constexpr std::size_t kCodePieceBytes = 1024;

Sandbox*& running_sandbox() noexcept {
  static thread_local Sandbox* sandbox = nullptr;
  return sandbox;
}

}  // namespace

Sandbox::Sandbox() : random(std::random_device()()) {
  lua_ = lua_newstate(&Sandbox::allocate, this);
  KVF_CHECK(lua_ != nullptr);
  // Outside a protected call, only a lack of memory raises an error.
  lua_atpanic(lua_, [](lua_State* /*thread*/) -> int { current().stop(Ending::OutOfMemory); });
}

Sandbox::~Sandbox() {
  running_sandbox() = this;  // cjson's finalizers call resize_block().
  limit_bytes_ = SIZE_MAX;
  lua_sethook(lua_, nullptr, 0, 0);
  lua_close(std::exchange(lua_, nullptr));
  for (const auto& [block, bytes] : outer_blocks_) {
    std::free(block);  // NOLINT(cppcoreguidelines-no-malloc,cppcoreguidelines-owning-memory)
  }
  running_sandbox() = nullptr;
}

Sandbox& Sandbox::current() noexcept {
  return *running_sandbox();
}

std::optional<Ending> Sandbox::guard(void (*work)(void*), void* context) {
  KVF_CHECK(!limit_);
  running_sandbox() = this;
  limit_bytes_ = used_bytes_ + memory_bytes_max_;
  plan_collection();
  began_at_ = checked_at_ = time_on(CLOCK_MONOTONIC_COARSE);
  cpu_time_at_start_.reset();
  adjust_hook(lua_);
  if (setjmp(exit_) == 0) {
    work(context);
  }
  is_spoiled_ = is_spoiled_ || limit_.has_value();
  return limit_;
}

void Sandbox::stop(Ending limit) {
  limit_ = limit;
  std::longjmp(exit_, 1);
}

void Sandbox::check() {
  if (has_reached_limit()) [[unlikely]] {
    std::longjmp(exit_, 1);
  }
}

bool Sandbox::has_reached_limit() noexcept {
  const base::Nanos now = time_on(CLOCK_MONOTONIC_COARSE);
  if (std::exchange(checked_at_, now) != now && !limit_ && is_late(now)) [[unlikely]] {
    limit_ = Ending::OutOfTime;
  }
  return limit_.has_value();
}

bool Sandbox::is_late(base::Nanos now) noexcept {
  if (now - began_at_ < kUnmeasuredTime) {
    return false;
  }
  const base::Nanos cpu_time = thread_cpu_time();
  if (!cpu_time_at_start_) {
    cpu_time_at_start_ = cpu_time;
  }
  const base::Nanos used = cpu_time - *cpu_time_at_start_;
  return used > time_limit_.cpu || (used > kCpuTimeMin && now - began_at_ > time_limit_.elapsed);
}

/// A coroutine always gets the frequent checks, because allocate() cannot tell which one runs.
void Sandbox::adjust_hook(lua_State* thread) const noexcept {
  const bool may_be_slow = large_blocks_ != 0 || thread != lua_;
  const int count = may_be_slow ? kSlowInstructionsPerCheck : kInstructionsPerCheck;
  if (lua_gethookcount(thread) != count) {
    lua_sethook(thread, &Sandbox::on_hook, LUA_MASKCALL | LUA_MASKCOUNT, count);
  }
}

void Sandbox::on_hook(lua_State* thread, lua_Debug* /*event*/) {
  Sandbox& self = current();
  self.check();
  if (self.used_bytes_ > self.collect_at_bytes_) [[unlikely]] {
    self.collect_at_bytes_ = SIZE_MAX;  // A finalizer can call the hook.
    lua_gc(thread, LUA_GCCOLLECT, 0);
    self.plan_collection();
  }
  self.adjust_hook(thread);
}

/// Lua 5.1 does not collect when an allocation is refused, and its incremental collector can lag
/// far behind. The hook therefore collects once half of the remaining room is used.
void Sandbox::plan_collection() noexcept {
  collect_at_bytes_ = used_bytes_ + ((limit_bytes_ - used_bytes_) / 2);
}

/// Counts the change of a block's size, unless it would exceed the limit.
bool Sandbox::may_grow(std::size_t old_bytes, std::size_t bytes) noexcept {
  if (bytes > old_bytes && bytes - old_bytes > limit_bytes_ - used_bytes_) [[unlikely]] {
    limit_ = Ending::OutOfMemory;
    return false;
  }
  used_bytes_ += bytes - old_bytes;
  return true;
}

// NOLINTBEGIN(cppcoreguidelines-no-malloc,cppcoreguidelines-owning-memory): C code owns the blocks.

/// A refusal raises a Lua error, and the next check stops the work. A jump from here could pass
/// Lua's compiler, and would leak its buffer.
void* Sandbox::allocate(void* self, void* block, std::size_t old_bytes, std::size_t bytes) {
  Sandbox& sandbox = *static_cast<Sandbox*>(self);
  if (!sandbox.may_grow(old_bytes, bytes)) {
    return nullptr;
  }
  if (std::max(old_bytes, bytes) >= kLargeBlockBytes && sandbox.lua_ != nullptr) [[unlikely]] {
    sandbox.large_blocks_ += bytes >= kLargeBlockBytes ? 1 : 0;
    sandbox.large_blocks_ -= old_bytes >= kLargeBlockBytes ? 1 : 0;
    sandbox.adjust_hook(sandbox.lua_);
  }
  if (bytes == 0) {
    std::free(block);
    return nullptr;
  }
  void* const resized = block == nullptr ? std::malloc(bytes) : std::realloc(block, bytes);
  KVF_CHECK(resized != nullptr);
  return resized;
}

void* Sandbox::resize_block(void* block, std::size_t bytes) {
  // A stop can leave cjson with an uninitialized pointer, which its finalizer would free. The
  // destructor therefore frees the blocks itself.
  if (lua_ == nullptr && bytes == 0) {
    return nullptr;
  }
  if (!may_grow(block == nullptr ? 0 : outer_blocks_.at(block), bytes)) {
    stop(Ending::OutOfMemory);
  }
  outer_blocks_.erase(block);
  if (bytes == 0) {
    std::free(block);
    return nullptr;
  }
  void* const resized = std::realloc(block, bytes);
  KVF_CHECK(resized != nullptr);
  outer_blocks_.emplace(resized, bytes);
  return resized;
}

// NOLINTEND(cppcoreguidelines-no-malloc,cppcoreguidelines-owning-memory)

int Sandbox::load(lua_State* thread, std::string_view code, const char* name) {
  struct Source {
    std::string_view next;
    std::string_view rest;
  };
  // Lua recognises bytecode by its first byte, so the source begins with a space.
  Source source{.next = " ", .rest = code};
  const lua_Reader read = [](lua_State* /*thread*/, void* data, std::size_t* size) {
    auto& [next, rest] = *static_cast<Source*>(data);
    const std::string_view piece = std::exchange(next, rest.substr(0, kCodePieceBytes));
    rest.remove_prefix(next.size());
    *size = current().has_reached_limit() ? 0 : piece.size();
    return piece.data();  // NOLINT(bugprone-suspicious-stringview-data-usage): see `size`
  };
  const int status = lua_load(thread, read, &source, name);
  check();
  return status;
}

}  // namespace kvferry::script
