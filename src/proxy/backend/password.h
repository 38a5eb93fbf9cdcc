// Password: what kvferry sends to log in to a server. It is fixed, or it follows a file.
//
// A connection asks for the text when it logs in, so it uses the file's latest content. Equality
// ignores that content, because connections that have logged in need not be replaced.
//
// Threads: Any thread may use these types. The control thread reads the file and updates the
//          PasswordCell, so a worker never waits for a disk.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

namespace kvferry::backend {

/// The latest content of a password file, which is never empty.
class PasswordCell {
 public:
  explicit PasswordCell(std::string text) : text_(std::move(text)) {}

  std::string text() const {
    const std::lock_guard lock(mutex_);
    return text_;
  }
  /// Returns how often the text has changed. It takes no lock.
  std::uint32_t version() const noexcept { return version_.load(); }

  /// Returns whether `text` differs from the previous one.
  bool set(const std::string& text) {
    const std::lock_guard lock(mutex_);
    if (text == text_) {
      return false;
    }
    text_ = text;
    ++version_;
    return true;
  }

 private:
  mutable std::mutex mutex_;
  std::string text_;
  std::atomic<std::uint32_t> version_{0};
};

class Password {
 public:
  Password() = default;
  explicit Password(std::string text) : fixed_(std::move(text)) {}
  explicit Password(std::shared_ptr<const PasswordCell> cell) : cell_(std::move(cell)) {}

  bool empty() const noexcept { return cell_ == nullptr && fixed_.empty(); }
  std::string text() const { return cell_ == nullptr ? fixed_ : cell_->text(); }
  /// Returns a number that changes whenever text() does.
  std::uint32_t version() const noexcept { return cell_ == nullptr ? 0 : cell_->version(); }

  friend bool operator==(const Password&, const Password&) = default;

 private:
  std::string fixed_;
  std::shared_ptr<const PasswordCell> cell_;
};

}  // namespace kvferry::backend
