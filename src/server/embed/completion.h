// Completion: a callback that runs exactly once, even if the message that carries it is dropped.
//
// Threads: it may move between threads, but only one uses it at a time.
#pragma once

#include <functional>
#include <future>
#include <kvferry/result.h>
#include <memory>
#include <utility>

namespace kvferry::embed {

template <typename T>
class Completion {
 public:
  using Callback = std::function<void(Result<T>)>;

  /// If complete() is never called, the destructor passes `make_error()` to `callback`.
  Completion(Callback callback, Error (*make_error)())
      : callback_(std::move(callback)), make_error_(make_error) {}
  // NOLINTNEXTLINE(bugprone-exception-escape): callbacks must not throw.
  ~Completion() {
    if (callback_) {
      complete(make_error_());
    }
  }
  Completion(const Completion&) = delete;
  Completion& operator=(const Completion&) = delete;

  /// Runs the callback within this call, unless it has run already. The callback must not throw.
  void complete(Result<T> result) {
    if (const Callback callback = std::exchange(callback_, nullptr)) {
      callback(std::move(result));
    }
  }

 private:
  Callback callback_;
  Error (*make_error_)();
};

/// Passes a callback to `start`, and waits until some thread has called it.
/// The callback must be called exactly once, and not by later work of the waiting thread.
template <typename T, typename Start>
Result<T> wait_for(const Start& start) {
  const auto promise = std::make_shared<std::promise<Result<T>>>();
  std::future<Result<T>> future = promise->get_future();
  start([promise](Result<T> result) { promise->set_value(std::move(result)); });
  return future.get();
}

}  // namespace kvferry::embed
