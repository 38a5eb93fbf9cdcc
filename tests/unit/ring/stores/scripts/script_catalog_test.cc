#include "ring/stores/scripts/script_catalog.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::convergence::script_catalog_test {
namespace {

TEST(LibrarySet, ReadsAndWritesFormat1) {
  const std::string stored("\1\2\1a\5\0\0\0\0\0\0\0\1x\1b\6\0\0\0\0\0\0\0\0", 25);
  LibrarySet set;
  ASSERT_TRUE(set.merge_stored(stored));
  EXPECT_EQ(set.find("a")->code, "x");
  EXPECT_EQ(set.find("b")->time, 6U);
  EXPECT_EQ(set.stored_form(), stored);
  EXPECT_FALSE(set.merge_stored(stored.substr(0, 24)));
  EXPECT_FALSE(set.merge_stored("\2" + stored.substr(1)));
}

TEST(LibrarySet, AChangeWinsOverWhatItHasSeenWhateverTheClockShows) {
  LibrarySet one;
  one.change("a", "old", 900);
  LibrarySet other = one;
  other.change("a", "", 5);
  one.change("b", "new", 901);
  other.merge(one.all());
  one.merge(other.all());
  EXPECT_EQ(one.hash(), other.hash());
  EXPECT_EQ(one.find("a")->code, "");
  EXPECT_EQ(other.find("b")->code, "new");
}

TEST(LibrarySet, DropsOnlyTheOldestTombstones) {
  std::vector<Library> libraries = {{"kept", 0, "code"}};
  for (std::uint64_t time = 1; time <= kDeletedLibrariesMax + 1; ++time) {
    libraries.push_back({std::to_string(time), time, ""});
  }
  LibrarySet set;
  set.merge(libraries);
  EXPECT_EQ(set.all().size(), kDeletedLibrariesMax + 1);
  EXPECT_EQ(set.find("1"), nullptr);
}

TEST(ScriptCatalog, PagesThroughItsScriptsAndEvictsNoneForAPeer) {
  ScriptCatalog catalog;
  const std::string large(redis::ScriptCache::kBytesMaxDefault / 2, ' ');
  EXPECT_TRUE(catalog.add(large));
  EXPECT_TRUE(catalog.add("a", true));
  EXPECT_FALSE(catalog.add("a"));
  EXPECT_FALSE(catalog.has_overflowed());
  EXPECT_FALSE(catalog.add(large + "b", true));
  EXPECT_TRUE(catalog.has_overflowed());
  std::uint64_t cursor = 0;
  EXPECT_EQ(catalog.page_after(cursor).size(), 1U);
  EXPECT_THAT(catalog.page_after(cursor), testing::ElementsAre("a"));
  EXPECT_EQ(cursor, catalog.last_number());
}

TEST(ScriptCatalog, AsksForMoreCallsTheFullerTheServersCacheIs) {
  ScriptCatalog catalog;
  EXPECT_TRUE(catalog.may_cache(1));
  catalog.on_cached(2 * kCachedScriptBytesStep);
  EXPECT_FALSE(catalog.may_cache(3));
  EXPECT_TRUE(catalog.may_cache(4));
  EXPECT_FALSE(catalog.may_load());
  catalog.on_measured(kCachedScriptBytesMax - 1, false);
  EXPECT_TRUE(catalog.may_cache(1'000'000));
  catalog.on_measured(kCachedScriptBytesMax, false);
  EXPECT_FALSE(catalog.may_cache(1'000'000));
  catalog.on_measured(kCachedScriptBytesMax, true);
  EXPECT_FALSE(catalog.may_cache(1));
  EXPECT_TRUE(catalog.may_cache(2));
}

TEST(ScriptCatalog, KeepsTheListingThatWasAskedForLast) {
  ScriptCatalog catalog;
  const std::uint64_t earlier = catalog.begin_listing();
  catalog.end_listing(catalog.begin_listing(), "*0\r\n");
  catalog.end_listing(earlier, "-NOPERM\r\n");
  EXPECT_EQ(*catalog.listing(), "*0\r\n");
  EXPECT_FALSE(catalog.forbids_listing);
}

}  // namespace
}  // namespace kvferry::convergence::script_catalog_test
