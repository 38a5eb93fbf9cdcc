// Callback: a move-only function object that keeps small closures in place.
//
// std::function needs copyable closures, and allocates for any that captures a shared_ptr.
// Asynchronous state machines create several callbacks per request, so they use this type.
// Lifetime: A Callback owns its closure. Whatever the closure refers to must outlive every call.
// Threads:  It has no lock. The closure runs on the thread that calls it.
#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <new>
#include <type_traits>
#include <utility>

namespace kvferry::base {

/// Larger closures are kept on the heap.
inline constexpr std::size_t kCallbackBytesInline = 56;

template <typename Signature>
class Callback;

template <typename R, typename... Args>
class Callback<R(Args...)> {
 public:
  Callback() noexcept = default;

  template <typename F>
    requires(!std::is_same_v<F, Callback> && std::is_invocable_r_v<R, F&, Args...>)
  Callback(F function) {  // NOLINT(google-explicit-constructor): closures convert implicitly
    if constexpr (sizeof(F) <= kCallbackBytesInline && alignof(F) <= alignof(void*)) {
      emplace(std::move(function));
    } else {
      // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): reset() destroys the closure
      emplace([boxed = std::make_unique<F>(std::move(function))](Args... args) -> R {
        return (*boxed)(std::forward<Args>(args)...);
      });
    }
  }

  Callback(Callback&& other) noexcept { take(other); }
  Callback& operator=(Callback&& other) noexcept {
    if (this != &other) {
      // The old closure may own `other`, so it is destroyed last.
      const Callback old(std::move(*this));
      take(other);
    }
    return *this;
  }
  ~Callback() { reset(); }

  explicit operator bool() const noexcept { return operations_ != nullptr; }
  /// The callback must not be empty.
  R operator()(Args... args) {
    // NOLINTNEXTLINE(clang-analyzer-core.NullDereference): the precondition excludes it
    return operations_->call(storage_.data(), std::forward<Args>(args)...);
  }

 private:
  struct Operations {
    R (*call)(void* closure, Args&&... args);
    /// Destroys the closure at `from`, after moving it to `to` unless that is null.
    void (*relocate)(void* from, void* to);
  };

  template <typename F>
  void emplace(F function) {
    static constexpr Operations kOperations{
        .call = [](void* closure, Args&&... args) -> R {
          return (*static_cast<F*>(closure))(std::forward<Args>(args)...);
        },
        .relocate =
            [](void* from, void* to) {
              F* const closure = static_cast<F*>(from);
              if (to != nullptr) {
                new (to) F(std::move(*closure));
              }
              std::destroy_at(closure);
            }};
    new (storage_.data()) F(std::move(function));
    operations_ = &kOperations;
  }

  void take(Callback& other) noexcept {
    operations_ = std::exchange(other.operations_, nullptr);
    if (operations_ != nullptr) {
      operations_->relocate(other.storage_.data(), storage_.data());
    }
  }

  void reset() noexcept {
    if (operations_ != nullptr) {
      std::exchange(operations_, nullptr)->relocate(storage_.data(), nullptr);
    }
  }

  alignas(void*) std::array<std::byte, kCallbackBytesInline> storage_{};
  const Operations* operations_ = nullptr;
};

}  // namespace kvferry::base
