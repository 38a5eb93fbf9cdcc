#include "server/runtime/worker/cpu_quota.h"

#include <filesystem>
#include <string>

#include <gtest/gtest.h>

#include "tests/support/temp_folder.h"

namespace kvferry::runtime::cpu_quota_test {
namespace {

class CpuQuota : public testing::Test {
 protected:
  void put(const std::string& path, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(root_.file(path)).parent_path());
    root_.write(path, text);
  }
  std::size_t read() const { return read_cpu_quota(root_.file("")).value_or(0); }

  const test::TempFolder root_;
};

TEST_F(CpuQuota, IsAbsentWithoutALimit) {
  EXPECT_EQ(read(), 0U);
  put("proc/self/cgroup", "1:cpu:/\n0::/a\n");
  put("sys/fs/cgroup/a/cpu.max", "max 100000\n");
  put("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n");
  put("sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n");
  EXPECT_EQ(read(), 0U);
}

TEST_F(CpuQuota, IsTheSmallestOfAllAncestorsRoundedUp) {
  put("proc/self/cgroup", "0::/a/b/c\n");
  put("sys/fs/cgroup/a/b/c/cpu.max", "800000 100000\n");
  EXPECT_EQ(read(), 8U);
  put("sys/fs/cgroup/a/cpu.max", "250000 100000\n");
  EXPECT_EQ(read(), 3U);
}

TEST_F(CpuQuota, IsFoundAtTheMountPointInsideAContainerOfVersionOne) {
  put("proc/self/cgroup", "3:cpuset:/other\n2:cpu,cpuacct:/docker/1234\n");
  put("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "50000\n");
  put("sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n");
  EXPECT_EQ(read(), 1U);
}

}  // namespace
}  // namespace kvferry::runtime::cpu_quota_test
