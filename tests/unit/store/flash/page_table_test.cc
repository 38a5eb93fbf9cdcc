#include "store/flash/page_table.h"

#include <optional>
#include <vector>

#include <gtest/gtest.h>

#include "store/flash/format.h"

namespace kvferry::flash::page_table_test {
namespace {

constexpr std::uint32_t kEntryBytes = 6000;  // Ten fit into a page.
constexpr std::uint32_t kPageBytes = 65'536;

Entry entry_at(const Location& location) {
  return {.location = location, .value_bytes = kEntryBytes - kEntryHeadBytes - 1, .key_bytes = 1};
}

std::vector<Entry> fill(PageTable& table, std::size_t count, Stream stream = Stream::Default) {
  std::vector<Entry> entries(count);
  for (Entry& entry : entries) {
    entry = entry_at(table.allocate(stream, kEntryBytes));
  }
  return entries;
}

TEST(PageTable, AClosedPageIsFreedWithItsLastEntry) {
  PageTable table(8, kPageBytes, kEntryBytes);
  const std::vector<Entry> entries = fill(table, 11);
  for (const Entry& entry : entries) {
    table.release(entry);
  }
  EXPECT_FALSE(table.is_current(entries.front().location));
  EXPECT_TRUE(table.is_current(entries.back().location));
  EXPECT_EQ(table.stats().page_reclaims, 1U);
  EXPECT_EQ(table.stats().bytes_used, 0U);
  EXPECT_EQ(table.drop_count(), 0U);
}

TEST(PageTable, AFullTableDropsItsOldestPageAndKeepsOneForCompaction) {
  PageTable table(8, kPageBytes, kEntryBytes);
  const std::vector<Entry> entries = fill(table, 71);
  EXPECT_FALSE(table.is_current(entries[9].location));
  EXPECT_TRUE(table.is_current(entries[10].location));
  table.release(entries[0]);
  EXPECT_EQ(table.stats().objects_used, 61U);
  EXPECT_EQ(table.stats().objects_evicted, 10U);
  fill(table, 1, Stream::Compacted);
  EXPECT_EQ(table.stats().page_evictions, 1U);
}

TEST(PageTable, ATableOfOnePageServesAllStreams) {
  PageTable table(1, kPageBytes, kEntryBytes);
  const Entry first = fill(table, 5).front();
  fill(table, 5, Stream::LowTtl);
  EXPECT_TRUE(table.is_current(first.location));
  fill(table, 1);
  EXPECT_FALSE(table.is_current(first.location));
}

TEST(PageTable, TheEmptiestPageIsCompactedOnlyWhenPagesAreScarce) {
  PageTable table(8, kPageBytes, kEntryBytes);
  const std::vector<Entry> entries = fill(table, 50);
  for (const std::size_t i : {0U, 1U, 2U, 20U, 21U, 22U, 23U}) {
    table.release(entries[i]);
  }
  EXPECT_FALSE(table.select_compaction({}).has_value());
  fill(table, 1);
  EXPECT_FALSE(table.select_compaction({.max_fragmentation = 0.5}).has_value());
  const Compaction compaction = table.select_compaction({}).value_or(Compaction{});
  EXPECT_EQ(compaction.next, entries[20].location);
  table.finish_compaction(compaction.next);
  EXPECT_EQ(table.stats().compact_lost, 6U);
}

TEST(PageTable, AdoptionRefusesEntriesThatCannotBeInTheFiles) {
  PageTable table(2, kPageBytes, kEntryBytes);
  EXPECT_TRUE(table.adopt(entry_at({1, 5, kPageBytes - kEntryBytes})));
  for (const Location& bad : {Location{2, 5, kPageStartBytes}, Location{0, 0, kPageStartBytes},
                              Location{0, 5, 0}, Location{0, 5, kPageBytes - kEntryBytes + 1},
                              Location{0, 5, UINT32_MAX}, Location{1, 6, kPageStartBytes}}) {
    EXPECT_FALSE(table.adopt(entry_at(bad)));
  }
  EXPECT_EQ(table.allocate(Stream::Default, kEntryBytes), (Location{0, 6, kPageStartBytes}));
}

}  // namespace
}  // namespace kvferry::flash::page_table_test
