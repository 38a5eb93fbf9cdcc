// Opening a log, and reading from it with both engines.
#include "store/flash/log.h"

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/flash/file_set.h"
#include "store/flash/format.h"
#include "store/flash/owner.h"
#include "tests/support/temp_folder.h"
#include "tests/unit/store/flash/flash_probe.h"

namespace kvferry::flash::log_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr std::uint64_t kMiB = 1 << 20;

LogOptions options_of(const std::string& path) {
  return {.files = {{path, 8 * kMiB}}, .page_bytes = kMiB};
}

std::string error_of(const LogOptions& options) {
  const base::Result<std::unique_ptr<Log>> log = Log::open(options);
  return log ? "" : log.error().text();
}

/// Writes values, and keeps their entries.
class Values final : public Owner {
 public:
  Values(Log& log, std::size_t count, std::size_t bytes) : count_(count), bytes_(bytes) {
    log.attach(*this);
    while (log.work_for_test()) {
    }
    log.detach(*this);
  }
  std::string value(std::size_t number) const { return patterned(number, bytes_); }

  void offer(Batch& batch, const Tuning& /*tuning*/) override {
    for (; offered_ < count_ && batch.room_bytes() > bytes_; ++offered_) {
      value(offered_).copy(batch.add("k", bytes_, Stream::Default), bytes_);
      batch.seal();
    }
  }
  bool commit(std::size_t, std::string_view, std::string_view, const Entry& entry) override {
    entries.push_back(entry);
    return true;
  }
  void end_batch() override {}
  Claim claim(std::string_view, const Entry&, bool) override { return Claim::None; }
  bool relocate(std::string_view, const Entry&, const Location&) override { return false; }

  std::vector<Entry> entries;

 private:
  std::size_t count_;
  std::size_t bytes_;
  std::size_t offered_ = 0;
};

TEST(FlashLog, BadOptionsAndPathsAreExplained) {
  const test::TempFolder folder;
  const std::string path = folder.file("f");
  EXPECT_THAT(error_of({}), HasSubstr("has no file"));
  EXPECT_THAT(error_of({.files = {{path, kMiB}}}), HasSubstr("less than one page"));
  EXPECT_THAT(error_of({.files = {{path, kMiB}}, .page_bytes = 0}), HasSubstr("page size is 0"));
  EXPECT_THAT(error_of({.files = {{path, UINT64_MAX}}}), HasSubstr("more than 1048576 pages"));
  EXPECT_THAT(error_of(options_of(folder.file("no/f"))), HasSubstr("No such file"));
  EXPECT_THAT(error_of(options_of(folder.path())), HasSubstr("Is a directory"));
  EXPECT_THAT(error_of({.files = {{path, kMiB}, {path, kMiB}}, .page_bytes = kMiB}),
              HasSubstr("are the same file"));
  const FileSizeLimit limit(kMiB);
  EXPECT_THAT(error_of(options_of(path)), HasSubstr("ulimit -f"));
}

TEST(FlashLog, AFileWithOtherContentsIsRefusedAndUnchanged) {
  const test::TempFolder folder;
  const std::string path = folder.file("f");
  std::filesystem::create_symlink(path, folder.file("link"));
  // A disk image begins with zeros.
  for (const std::string& contents :
       {std::string("x"), std::string("pools: {}\n"), std::string(40'000, '\0') + "image"}) {
    folder.write("f", contents);
    EXPECT_THAT(error_of(options_of(path)),
                testing::AllOf(HasSubstr(path), HasSubstr("not a kvferry flash file"),
                               HasSubstr("delete it or choose another path")));
    LogOptions options = options_of(folder.file("new"));
    options.files.push_back({folder.file("link"), kMiB});
    options.waits_for_lock = true;
    EXPECT_THAT(error_of(options), HasSubstr("not a kvferry flash file"));
    EXPECT_TRUE(read_file(path) == contents);
  }
}

TEST(FlashLog, AFileThatACrashLeftWithoutAHeaderIsAccepted) {
  const test::TempFolder folder;
  const LogOptions options = options_of(folder.file("f"));
  ASSERT_TRUE(FileSet(options).open().has_value());
  std::filesystem::resize_file(folder.file("f"), 8 * kMiB);
  EXPECT_EQ(error_of(options), "");
}

TEST(FlashLog, AFileWhoseMagicBytesAPowerFailureLeftAsZerosIsAccepted) {
  const test::TempFolder folder;
  folder.write("f", std::string(kMagic.size(), '\0'));
  EXPECT_EQ(error_of(options_of(folder.file("f"))), "");
  EXPECT_EQ(error_of(options_of(folder.file("f"))), "");
}

TEST(FlashLog, AFileWithOtherContentsIsOverwrittenOnRequestWithOneWarning) {
  const test::TempFolder folder;
  folder.write("f", "items of memcached");
  Notices notices;
  LogOptions options = options_of(folder.file("f"));
  options.overwrites_other_files = true;
  notices.listen(options);
  open_log(options);
  open_log(options);
  EXPECT_THAT(notices.texts(), ElementsAre(HasSubstr("not a kvferry flash file")));
  EXPECT_EQ(std::filesystem::file_size(folder.file("f")), 8 * kMiB);
}

TEST(FlashLog, ASuccessorChangesNothingUntilTheLockIsReleased) {
  const test::TempFolder folder;
  LogOptions options = options_of(folder.file("f"));
  const std::unique_ptr<Log> old = open_log(options);
  EXPECT_THAT(error_of(options), HasSubstr("another process uses"));
  options.waits_for_lock = true;
  options.files[0].bytes = 2 * kMiB;
  const std::unique_ptr<Log> successor = open_log(options);
  EXPECT_TRUE(Values(*successor, 1, 1000).entries.empty());
  EXPECT_EQ(std::filesystem::file_size(folder.file("f")), 8 * kMiB);
  old->retire();
  EXPECT_EQ(Values(*successor, 1, 1000).entries.size(), 1U);
  EXPECT_EQ(std::filesystem::file_size(folder.file("f")), 2 * kMiB);
}

/// The parameter allows io_uring.
class FlashReader : public testing::TestWithParam<bool> {
 protected:
  void SetUp() override {
    LogOptions options{.files = {{folder_.file("a"), 4 * kMiB}, {folder_.file("b"), 4 * kMiB}},
                       .page_bytes = kMiB,
                       .read_threads = 2};
    notices_.listen(options);
    log_ = open_log(options);
    reader_ = Reader::create(*log_, {.may_use_uring = GetParam()}).value();
    if (GetParam() && !reader_->uses_uring()) {
      GTEST_SKIP() << "this kernel does not offer io_uring";
    }
  }

  test::TempFolder folder_;
  Notices notices_;
  std::unique_ptr<Log> log_;
  std::unique_ptr<Reader> reader_;
};
INSTANTIATE_TEST_SUITE_P(Engines, FlashReader, testing::Bool());

TEST_P(FlashReader, MoreReadsThanFitWaitAndCancelledOnesAreNotDelivered) {
  const Values values(*log_, 130, 40'000);
  std::vector<KeptRead> reads(values.entries.size());
  ASSERT_EQ(reads.size(), 130U);
  for (std::size_t i = 0; i < reads.size(); ++i) {
    reader_->start(reads[i], values.entries[i]);
  }
  for (std::size_t i = 0; i < reads.size(); i += 7) {
    reader_->cancel(reads[i]);
  }
  while (log_->stats().io_queue > 0) {
    await_signal(*reader_);
  }
  for (std::size_t i = 0; i < reads.size(); ++i) {
    EXPECT_EQ(reads[i].calls, i % 7 == 0 ? 0 : 1);
    EXPECT_TRUE(reads[i].value == (i % 7 == 0 ? "" : values.value(i))) << i;
  }
  EXPECT_EQ(log_->stats().bytes_written, 130 * (kEntryHeadBytes + 40'001));
}

TEST_P(FlashReader, TheLargestValueIsRead) {
  const Values values(*log_, 2, log_->value_bytes_max());
  KeptRead read;
  read.fetch(*reader_, values.entries.at(1));
  EXPECT_TRUE(read.value == values.value(1));
}

TEST_P(FlashReader, AReaderEndsWithReadsInProgress) {
  const Values values(*log_, 100, 1000);
  std::vector<KeptRead> reads(values.entries.size());
  for (std::size_t i = 0; i < reads.size(); ++i) {
    reader_->start(reads[i], values.entries[i]);
  }
  reader_.reset();
  EXPECT_FALSE(reads.front().is_pending() || reads.back().is_pending());
  EXPECT_EQ(log_->stats().io_queue, 0U);
}

TEST_P(FlashReader, ReusedDamagedAndTruncatedPagesGiveNoValue) {
  const Values values(*log_, 9, 600'000);
  KeptRead read;
  read.fetch(*reader_, values.entries.at(0));
  EXPECT_EQ(read.status, FetchStatus::Gone);
  flip_bit(folder_.file("a"), 2 * kMiB + 300'000);
  read.fetch(*reader_, values.entries.at(2));
  EXPECT_EQ(read.status, FetchStatus::Damaged);
  std::filesystem::resize_file(folder_.file("b"), 300'000);
  read.fetch(*reader_, values.entries.at(4));
  EXPECT_EQ(read.status, FetchStatus::Failed);
  read.fetch(*reader_, values.entries.at(5));
  EXPECT_EQ(read.value, "");
  EXPECT_THAT(notices_.texts(), ElementsAre(HasSubstr("checksum"), HasSubstr("cannot read")));
}

TEST_P(FlashReader, ADirectReadAgreesWithAStartedOne) {
  const Values values(*log_, 2, 20'000);
  const std::optional<Fetched> fetched = reader_->try_read(values.entries.at(1));
  if (!fetched.has_value()) {
    GTEST_SKIP() << "this file system has no reads that never wait";
  }
  KeptRead read;
  read.fetch(*reader_, values.entries.at(1));
  EXPECT_TRUE(fetched->value == values.value(1) && read.value == values.value(1));
}

}  // namespace
}  // namespace kvferry::flash::log_test
