// The writer with a faulty disk, and with an owner that refuses what is written. This file replaces
// three functions of the C library in the test program, which behave as usual unless a fault is
// set.
#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <fcntl.h>
#include <map>
#include <memory>
#include <string>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <thread>
#include <unistd.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/flash/format.h"
#include "store/flash/owner.h"
#include "tests/support/temp_folder.h"
#include "tests/unit/store/flash/flash_probe.h"

namespace kvferry::flash::writer_test {
namespace {

constexpr off_t kBlockBytes = 4096;

struct Faults {
  std::atomic<bool> fails_writes{false};
  std::atomic<bool> fails_write_back{false};
  std::atomic<bool> holds_write_back{false};
  std::atomic<int> write_backs{0};
  std::atomic<off_t> bad_block_at{0};
  std::atomic<int> read_failures_left{0};
};

Faults& faults() {
  static Faults instance;
  return instance;
}

int fail_with_eio() {
  errno = EIO;
  return -1;
}

}  // namespace

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): the library's are reserved
extern "C" ssize_t pwritev(int descriptor, const iovec* parts, int count, off_t offset) {
  return faults().fails_writes ? fail_with_eio()
                               : syscall(SYS_pwritev, descriptor, parts, count, offset, 0L);
}

/// Like the kernel, this returns the bytes before a bad block, and fails only at the block itself.
extern "C" ssize_t preadv(int descriptor, const iovec* parts, int count, off_t offset) {
  KVF_CHECK(count == 1);
  std::size_t bytes = parts->iov_len;
  const off_t bad = faults().bad_block_at;
  if (faults().read_failures_left > 0 && offset < bad + kBlockBytes) {
    if (offset >= bad) {
      --faults().read_failures_left;
      return fail_with_eio();
    }
    bytes = std::min(bytes, static_cast<std::size_t>(bad - offset));
  }
  return pread(descriptor, parts->iov_base, bytes, offset);
}

extern "C" int sync_file_range(int descriptor, off_t offset, off_t bytes, unsigned flags) {
  if ((flags & SYNC_FILE_RANGE_WRITE) != 0) {
    ++faults().write_backs;
    faults().holds_write_back.wait(true);
  }
  return faults().fails_write_back
             ? fail_with_eio()
             : static_cast<int>(syscall(SYS_sync_file_range, descriptor, offset, bytes, flags));
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)

namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr std::uint64_t kPageBytes = 256 << 10;
constexpr std::size_t kValueBytes = 20'000;
constexpr std::size_t kValuesPerPage = 12;

/// Offers numbered values until `wanted` have been committed, and keeps their entries.
struct Keeper final : Owner {
  void offer(Batch& batch, const Tuning& /*tuning*/) override {
    for (std::size_t i = committed; i < wanted; ++i) {
      const std::string key = std::to_string(i);
      if (batch.room_bytes() < key.size() + kValueBytes) {
        batch.set_overflowed();
        return;
      }
      patterned(i, kValueBytes).copy(batch.add(key, kValueBytes, Stream::Default), kValueBytes);
      batch.seal();
    }
  }
  bool commit(std::size_t, std::string_view key, std::string_view, const Entry& entry) override {
    if (is_refusing) {
      return false;
    }
    entries[std::string(key)] = entry;
    ++committed;
    return true;
  }
  void end_batch() override {}
  Claim claim(std::string_view key, const Entry&, bool) override {
    return entries.contains(std::string(key)) ? Claim::Live : Claim::None;
  }
  bool relocate(std::string_view key, const Entry&, const Location& to) override {
    entries[std::string(key)].location = to;
    return true;
  }

  std::map<std::string, Entry> entries;
  std::size_t wanted = 0;
  std::atomic<std::size_t> committed{0};
  std::atomic<bool> is_refusing{false};
};

template <typename Condition>
bool comes_true(Condition condition) {
  for (int i = 0; i < kPatienceMs && !condition(); ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return condition();
}

class FlashWriter : public testing::Test {
 protected:
  void SetUp() override {
    LogOptions options{.files = {{folder_.file("f"), 8 * kPageBytes}}, .page_bytes = kPageBytes};
    notices_.listen(options);
    log_ = open_log(options);
    log_->attach(keeper_);
  }
  void TearDown() override {
    log_->detach(keeper_);
    log_.reset();
    faults().fails_writes = faults().fails_write_back = false;
    faults().write_backs = faults().read_failures_left = 0;
  }

  void write(std::size_t values) {
    keeper_.wanted += values;
    while (log_->work_for_test()) {
    }
  }
  /// Compacts the first page, whose last four values are gone. A block of its third value is bad.
  void compact_with_read_failures(int failures) {
    write(2 * kValuesPerPage);
    for (const char* const key : {"8", "9", "10", "11"}) {
      log_->release(keeper_.entries.extract(key).mapped());
    }
    faults().bad_block_at =
        (keeper_.entries.at("2").location.offset / kBlockBytes + 2) * kBlockBytes;
    faults().read_failures_left = failures;
    log_->set_tuning({.compact_under = 8});
    write(0);
  }

  test::TempFolder folder_;
  Notices notices_;
  Keeper keeper_;
  std::unique_ptr<Log> log_;
};

TEST_F(FlashWriter, RefusedBatchesSlowItDownUntilOneIsAccepted) {
  keeper_.is_refusing = true;
  keeper_.wanted = 2 * kValuesPerPage;
  log_->resume();
  EXPECT_TRUE(comes_true([&] { return !log_->is_writable(); }));
  // The bound grows with the time that has passed, so a slow machine cannot break it.
  const auto begin = std::chrono::steady_clock::now();
  const std::uint64_t before = log_->stats().objects_written;
  for (int i = 0; i < 50; ++i) {
    log_->wake();
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  const std::uint64_t batches = (log_->stats().objects_written - before) / kValuesPerPage;
  EXPECT_LE(batches,
            1 + (std::chrono::steady_clock::now() - begin) / std::chrono::milliseconds(250));
  keeper_.is_refusing = false;
  EXPECT_TRUE(
      comes_true([&] { return keeper_.committed == keeper_.wanted && log_->is_writable(); }));
}

TEST_F(FlashWriter, AWriteBackErrorIsAnOutageUntilAProbeReachesTheDisk) {
  write(30);
  EXPECT_EQ(faults().write_backs, 0);
  faults().fails_write_back = true;
  for (int i = 0; i < 3; ++i) {
    write(1);
  }
  EXPECT_TRUE(log_->stats().is_failing);
  EXPECT_EQ(keeper_.committed, 30U);
  faults().fails_write_back = false;
  write(0);
  EXPECT_EQ(keeper_.committed, 33U);
  EXPECT_THAT(notices_.texts(),
              ElementsAre(HasSubstr("Input/output error"), HasSubstr("succeed again")));
  EXPECT_TRUE(parse_file_header(read_file(folder_.file("f"))).has_value());
}

TEST_F(FlashWriter, APauseDoesNotWaitForAProbe) {
  faults().fails_writes = true;
  write(1);
  faults().fails_writes = false;
  faults().holds_write_back = true;
  log_->resume();
  EXPECT_TRUE(comes_true([] { return faults().write_backs > 0; }));
  log_->pause();
  EXPECT_EQ(keeper_.committed, 0U);
  faults().holds_write_back = false;
  faults().holds_write_back.notify_all();
}

TEST_F(FlashWriter, OutagesOfAFullLogDropNoPage) {
  write(6 * kValuesPerPage + 1);
  for (int outage = 0; outage < 3; ++outage) {
    faults().fails_writes = true;
    write(1);
    for (std::size_t retry = 0; retry < 2 * kValuesPerPage; ++retry) {
      write(0);
    }
    EXPECT_TRUE(log_->stats().is_failing);
    faults().fails_writes = false;
    write(0);
  }
  EXPECT_EQ(log_->stats().page_evictions, 0U);
  EXPECT_EQ(log_->stats().objects_used, keeper_.wanted);
}

TEST_F(FlashWriter, ABadBlockCostsCompactionOnlyTheEntryInIt) {
  compact_with_read_failures(1000);
  EXPECT_EQ(log_->stats().compact_rescues, 7U);
  EXPECT_EQ(log_->stats().compact_lost, 1U);
  EXPECT_FALSE(log_->is_current(keeper_.entries.at("2").location));
}

TEST_F(FlashWriter, ATransientReadErrorCostsCompactionNothing) {
  compact_with_read_failures(1);
  EXPECT_EQ(log_->stats().read_errors, 1U);
  EXPECT_EQ(log_->stats().compact_rescues, 8U);
  EXPECT_EQ(log_->stats().compact_lost, 0U);
}

}  // namespace
}  // namespace kvferry::flash::writer_test
