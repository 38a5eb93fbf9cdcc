#include "ring/hints/hint_files.h"

#include <csignal>
#include <filesystem>
#include <optional>
#include <sys/stat.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ring/hints/hint_rig.h"

namespace kvferry::convergence::hint_files_test {
namespace {

using hint_rig::keys_of;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class HintFilesTest : public ::testing::Test {
 protected:
  HintFilesTest() { restart(); }

  /// Starts anew from the files, without a last sync, as after a crash.
  void restart() {
    files_.reset();
    queues_ = std::make_unique<MemoryHints>(options_);
    files_ = std::make_unique<HintFiles>(HintDirectory::open(folder_.path()).value(), *queues_,
                                         mutex_, log_.log());
    files_->load(now_);
  }

  void add(std::string_view key, const std::string& peer = "p") { queues_->add(peer, key, {}, 0); }
  void deliver(std::size_t count, const std::string& peer = "p") {
    queues_->acknowledge(peer, queues_->peek(peer, count).end);
  }
  void sync() { files_->sync(now_); }
  void sync_with_room_for(rlim_t bytes) {
    const auto handler = std::signal(SIGXFSZ, SIG_IGN);
    {
      const hint_rig::FileSizeLimit limit(bytes);
      sync();
    }
    static_cast<void>(std::signal(SIGXFSZ, handler));
  }
  std::vector<std::string> names() const { return hint_rig::names_in(folder_.path()); }

  test::TempFolder folder_;
  hint_rig::RecordingLog log_;
  ring::ConvergenceOptions options_;
  base::SteadyTime now_;
  std::mutex mutex_;
  std::unique_ptr<MemoryHints> queues_;
  std::unique_ptr<HintFiles> files_;
};

TEST_F(HintFilesTest, SyncedHintsSurviveARestart) {
  add("a");
  sync();
  add("b");
  sync();
  add("lost");
  restart();
  add("c");
  sync();
  restart();
  EXPECT_THAT(keys_of(*queues_, "p"), ElementsAre("a", "b", "c"));
  EXPECT_THAT(names(), ElementsAre("p.00000001.hints", "p.00000002.hints"));
  EXPECT_THAT(log_.take(), IsEmpty());
}

TEST_F(HintFilesTest, PeersWhoseNamesLookAlikeStayApart) {
  const std::vector<std::string> peers = {"a/b",
                                          "a_b",
                                          "../..",
                                          std::string("a\0b", 3),
                                          "",
                                          std::string(500, 'x') + "1",
                                          std::string(500, 'x') + "2"};
  for (const std::string& peer : peers) {
    add(peer, peer);
  }
  sync();
  restart();
  for (const std::string& peer : peers) {
    EXPECT_THAT(keys_of(*queues_, peer), ElementsAre(peer));
  }
}

TEST_F(HintFilesTest, HintsThatAreDeliveredInTimeAreNeverWritten) {
  add("a");
  add("b");
  deliver(1);
  sync();
  restart();
  EXPECT_THAT(keys_of(*queues_, "p"), ElementsAre("b"));
}

TEST_F(HintFilesTest, RemovesAFileWhenItsHintsAreDeliveredForgottenOrExpired) {
  for (const std::string peer : {"delivered", "forgotten", "expired"}) {
    add("a", peer);
  }
  sync();
  restart();
  deliver(1, "delivered");
  queues_->forget("forgotten");
  queues_->add("forgotten", "new", {}, options_.hint_ttl.count());
  queues_->expire(options_.hint_ttl.count() + 1);
  sync();
  EXPECT_THAT(names(), ElementsAre("forgotten.00000004.hints"));
  restart();
  EXPECT_THAT(keys_of(*queues_, "forgotten"), ElementsAre("new"));
}

TEST_F(HintFilesTest, SplitsALongQueueIntoFilesAndRemovesThemInTurn) {
  const std::string key(4096 - kHintOverheadBytes, 'k');
  for (std::size_t bytes = 0; bytes < 2 * kHintFileBytesMax; bytes += 4096) {
    add(key);
  }
  sync();
  ASSERT_THAT(names(), SizeIs(3));
  const std::uint64_t first_bytes = std::filesystem::file_size(folder_.file(names().front()));
  EXPECT_LE(first_bytes, kHintFileBytesMax);
  deliver(first_bytes / 4096 - 1);
  sync();
  EXPECT_THAT(names(), SizeIs(3));
  deliver(1);
  sync();
  EXPECT_THAT(names(), SizeIs(2));
  const std::uint64_t queued = queues_->bytes("p");
  restart();
  EXPECT_EQ(queues_->bytes("p"), queued);
}

TEST_F(HintFilesTest, ALowerLimitAtTheNextStartKeepsTheNewestHints) {
  add("a");
  add("b");
  sync();
  options_.hint_bytes_max = kHintOverheadBytes + 1;
  restart();
  EXPECT_THAT(keys_of(*queues_, "p"), ElementsAre("b"));
  EXPECT_EQ(queues_->counters().dropped, 1U);
}

TEST_F(HintFilesTest, DamagedFilesShareOneLineAndKeepTheHintsBeforeTheDamage) {
  const std::string bytes = hint_rig::fixture_bytes();
  folder_.write("a.1.hints", bytes.substr(0, bytes.size() - 1));
  folder_.write("a.2.hints", "");
  folder_.write("a.3.hints", std::string(100, '\0'));
  folder_.write("a.10.hints", bytes);
  restart();
  const std::vector<Record> all = hint_rig::fixture_records();
  EXPECT_THAT(queues_->peek(hint_rig::kFixturePeer, 10).records,
              ElementsAre(all[0], all[1], all[0], all[1], all[2]));
  EXPECT_EQ(queues_->counters().disk_errors, 3U);
  EXPECT_THAT(log_.take(),
              ElementsAre(AllOf(HasSubstr("damaged or truncated"),
                                HasSubstr("a.1.hints at byte 107"), HasSubstr("files=3"))));
  sync();
  EXPECT_THAT(names(), ElementsAre("a.1.hints", "a.10.hints"));
}

TEST_F(HintFilesTest, LeavesLaterFormatsAndForeignFilesUntouched) {
  std::string later = hint_rig::fixture_bytes();
  later[8] = 2;
  folder_.write("p.00000001.hints", later);
  folder_.write("notes.txt", "text");
  ASSERT_EQ(mkfifo(folder_.file("p.00000002.hints").c_str(), 0600), 0);
  restart();
  EXPECT_THAT(log_.take(),
              ElementsAre(AllOf(HasSubstr("later release"), HasSubstr("p.00000001.hints")),
                          HasSubstr("p.00000002.hints is not a regular file")));
  add("a");
  sync();
  EXPECT_THAT(names(), SizeIs(4));
  deliver(1);
  sync();
  EXPECT_THAT(names(), ElementsAre("notes.txt", "p.00000001.hints", "p.00000002.hints"));
  EXPECT_EQ(hint_rig::read_file(folder_.file("p.00000001.hints")), later);
}

TEST_F(HintFilesTest, AFullDiskIsLoggedOnceAndCatchesUpLater) {
  add("a");
  sync();
  add(std::string(100, 'b'));
  for (int attempt = 0; attempt < 3; ++attempt) {
    sync_with_room_for(100);
  }
  EXPECT_THAT(keys_of(*queues_, "p"), SizeIs(2));
  EXPECT_EQ(queues_->counters().disk_errors, 3U);
  EXPECT_THAT(names(), SizeIs(1));
  EXPECT_THAT(log_.take(), ElementsAre(AllOf(HasSubstr("hints cannot be saved"),
                                             HasSubstr("p.00000001.hints: File too large"))));
  now_ += kHintWarningInterval;
  sync_with_room_for(100);
  EXPECT_THAT(log_.take(), ElementsAre(HasSubstr("hints cannot be saved")));
  sync();
  EXPECT_THAT(log_.take(), ElementsAre(HasSubstr("written to hint_dir again")));
  restart();
  EXPECT_THAT(keys_of(*queues_, "p"), ElementsAre("a", std::string(100, 'b')));
  EXPECT_THAT(log_.take(), IsEmpty());
}

TEST_F(HintFilesTest, ContinuesInANewFileIfTheCurrentOneWasDeleted) {
  add("a");
  sync();
  std::filesystem::remove(folder_.file(names().front()));
  add("b");
  sync();
  sync();
  restart();
  EXPECT_THAT(keys_of(*queues_, "p"), ElementsAre("b"));
}

}  // namespace
}  // namespace kvferry::convergence::hint_files_test
