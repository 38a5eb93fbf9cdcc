#include "core/base/file.h"

#include <cerrno>
#include <fcntl.h>
#include <string>
#include <sys/mman.h>
#include <sys/resource.h>

#include <gtest/gtest.h>

#include "core/base/fd.h"

namespace kvferry::base::file_test {
namespace {

TEST(File, ReadsWhatItHasWrittenUpToTheEnd) {
  const Fd file(memfd_create("file_test", MFD_CLOEXEC));
  ASSERT_EQ(write_at(file.get(), 0, "abcdef"), 0);
  ASSERT_EQ(write_at(file.get(), 4, "XYZ"), 0);
  std::string bytes = "earlier";
  EXPECT_EQ(read_at(file.get(), 2, 3, bytes), 0);
  EXPECT_EQ(bytes, "cdX");
  EXPECT_EQ(read_at(file.get(), 5, 100, bytes), 0);
  EXPECT_EQ(bytes, "YZ");
  EXPECT_EQ(read_at(-1, 0, 100, bytes), EBADF);
  EXPECT_EQ(bytes, "");
}

TEST(File, FailsBeyondTheSizeLimitWithoutASignal) {
  const Fd file(memfd_create("file_test", MFD_CLOEXEC));
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &before), 0);
  const rlimit small{.rlim_cur = 4, .rlim_max = before.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &small), 0);
  const int within = write_at(file.get(), 0, "abcd");
  const int beyond = write_at(file.get(), 2, "cde");
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &before), 0);
  EXPECT_EQ(within, 0);
  EXPECT_EQ(beyond, EFBIG);
}

TEST(File, GivesItsLockToOneOpeningAtATime) {
  Fd first(memfd_create("file_test", MFD_CLOEXEC));
  const Fd second(
      open(("/proc/self/fd/" + std::to_string(first.get())).c_str(), O_RDONLY | O_CLOEXEC));
  ASSERT_EQ(try_lock(first.get()), 0);
  EXPECT_EQ(try_lock(second.get()), EWOULDBLOCK);
  first.reset();
  EXPECT_EQ(try_lock(second.get()), 0);
}

}  // namespace
}  // namespace kvferry::base::file_test
