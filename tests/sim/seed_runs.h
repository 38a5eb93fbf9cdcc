// Runs of simulations, each from a seed.
//
//   KVFERRY_SIM_SEED=7      this seed alone
//   KVFERRY_SIM_SEEDS=N     the seeds 1 to N instead of 1 to kSeeds
//   KVFERRY_SIM_FIRST=M     the seeds from M instead of from 1
//
// A seed that fails is printed with the command that runs it again, and is added to
// failed_seeds.txt beside the program. The seeds of that file and of tests/sim/kept_seeds.txt are
// part of every run.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>
#include <string>

#include <gtest/gtest.h>

#include "tests/sim/seed_report.h"
#include "tests/support/tests_folder.h"

namespace kvferry::sim {

/// Sanitizers make a run ten times as long, and need no rare seed to find what they look for.
inline constexpr bool kIsSanitized = KVF_SIM_SANITIZED != 0;
inline constexpr std::uint64_t kSeeds = kIsSanitized ? 100 : 2000;
/// The seeds are shared out over so many tests, which CTest runs beside each other.
inline constexpr std::uint64_t kShards = 4;

inline std::uint64_t number_from_environment(const char* name, std::uint64_t otherwise) {
  const char* const text = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): nobody sets it.
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

inline std::filesystem::path failed_seeds_file() {
  return std::filesystem::read_symlink("/proc/self/exe").replace_filename("failed_seeds.txt");
}

/// Adds the numbers that lines of `file` begin with.
inline void read_seeds(const std::filesystem::path& file, std::set<std::uint64_t>& seeds) {
  std::ifstream lines(file);
  for (std::string line; std::getline(lines, line);) {
    if (const std::uint64_t seed = std::strtoull(line.c_str(), nullptr, 10); seed != 0) {
      seeds.insert(seed);
    }
  }
}

inline std::set<std::uint64_t> seeds_to_run() {
  if (const std::uint64_t only = number_from_environment("KVFERRY_SIM_SEED", 0); only != 0) {
    return {only};
  }
  std::set<std::uint64_t> seeds;
  const std::uint64_t last = number_from_environment("KVFERRY_SIM_SEEDS", kSeeds);
  for (auto seed = number_from_environment("KVFERRY_SIM_FIRST", 1); seed <= last; ++seed) {
    seeds.insert(seed);
  }
  read_seeds(std::filesystem::path(test::tests_folder()) / "sim/kept_seeds.txt", seeds);
  read_seeds(failed_seeds_file(), seeds);
  return seeds;
}

/// Calls `run(seed)` for the seeds of `shard`, below kShards, until a few have failed: the others
/// would mostly say the same again. Returns how many have passed.
template <typename Run>
std::uint64_t run_seeds(std::uint64_t shard, Run run) {
  const std::string suite =
      ::testing::UnitTest::GetInstance()->current_test_info()->test_suite_name();
  constexpr int kFailuresMax = 5;
  const ::testing::TestResult& result =
      *::testing::UnitTest::GetInstance()->current_test_info()->result();
  std::uint64_t passed = 0;
  for (const std::uint64_t seed : seeds_to_run()) {
    if (seed % kShards != shard) {
      continue;
    }
    const SeedReport report(seed, suite, failed_seeds_file());
    const int failures = result.total_part_count();
    run(seed);
    if (result.total_part_count() == failures) {
      ++passed;
      continue;
    }
    report.write();
    if (result.total_part_count() >= kFailuresMax) {
      break;
    }
  }
  return passed;
}

}  // namespace kvferry::sim
