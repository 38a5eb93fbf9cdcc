#include "ring/dynomite/scan_cursors.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/protocol/resp/reply_cursor.h"
#include "tests/unit/ring/topology/ring_data.h"

namespace kvferry::ring::scan_cursors_test {
namespace {

using Form = ScanCursors::Form;

constexpr std::string_view kElements = "*1\r\n$1\r\nm\r\n";
const std::vector<Replica> kReplicas = {{.node = 0}, {.node = 1}};

std::shared_ptr<const Ring> two_racks(std::string_view second_token = "0") {
  return make_ring({}, {{"dc", "a", {*parse_token("0")}, "a1"},
                        {"dc", "b", {*parse_token(second_token)}, "b1"}});
}

std::string page_with(const std::string& cursor) {
  return "*2\r\n$" + std::to_string(cursor.size()) + "\r\n" + cursor + "\r\n" +
         std::string(kElements);
}

std::string cursor_of(const std::optional<std::string>& page) {
  const std::string bytes = page.value_or("");
  resp::ReplyCursor reply(bytes);
  std::int64_t count = 0;
  std::string_view cursor;
  EXPECT_TRUE(reply.array(count) && reply.text(cursor));
  EXPECT_EQ(bytes, page_with(std::string(cursor)));
  return std::string(cursor);
}

TEST(ScanCursors, LeadBackToTheirIssuerThroughAnyNode) {
  const auto ring = two_racks();
  const ScanCursors cursors(*ring, Form::Tagged);
  const std::string cursor = cursor_of(cursors.encode(page_with("4294967295"), kReplicas, 1));
  EXPECT_LT(std::stoull(cursor), std::uint64_t{1} << 53);
  const std::vector<Replica> from_other_rack = {{.node = 1}, {.node = 0}};
  EXPECT_EQ(cursors.decode(cursor, kReplicas).value().replica, 1U);
  EXPECT_EQ(cursors.decode(cursor, from_other_rack).value().replica, 0U);
  EXPECT_EQ(cursors.decode(cursor, kReplicas).value().store_cursor, "4294967295");
}

TEST(ScanCursors, AreInvalidOnceTheKeyHasAnotherOwner) {
  const auto before = two_racks();
  const auto after = two_racks("77");
  const std::string cursor =
      cursor_of(ScanCursors(*before, Form::Tagged).encode(page_with("6"), kReplicas, 1));
  const ScanCursors cursors(*after, Form::Tagged);
  for (const std::string_view bad : {cursor.c_str(), "6", "-1", "x", "99999999999999999999999"}) {
    EXPECT_FALSE(cursors.decode(bad, kReplicas).has_value()) << bad;
  }
}

TEST(ScanCursors, LeaveLastPagesAndErrorsAloneAndNeverOverflow) {
  const auto ring = two_racks();
  const ScanCursors cursors(*ring, Form::Tagged);
  EXPECT_EQ(cursors.encode(page_with("0"), kReplicas, 1), page_with("0"));
  EXPECT_EQ(cursors.encode("-WRONGTYPE no\r\n", kReplicas, 1), "-WRONGTYPE no\r\n");
  EXPECT_EQ(cursors.encode(page_with("18446744073709551615"), kReplicas, 0), std::nullopt);
}

TEST(ScanCursors, StayExactInADouble) {
  const auto ring = two_racks();
  const ScanCursors cursors(*ring, Form::Tagged);
  constexpr std::uint64_t kTags = 2 * kCursorCheckValues;
  constexpr std::uint64_t kLargest = kTaggedCursorMax / kTags;
  const std::string last =
      cursor_of(cursors.encode(page_with(std::to_string(kLargest)), kReplicas, 1));
  EXPECT_LT(std::stoull(last), std::uint64_t{1} << 53);
  EXPECT_EQ(cursors.decode(last, kReplicas).value().store_cursor, std::to_string(kLargest));
  EXPECT_EQ(cursors.encode(page_with(std::to_string(kLargest + 1)), kReplicas, 0), std::nullopt);
  EXPECT_FALSE(cursors.decode(std::to_string(std::stoull(last) + kTags), kReplicas).has_value());
}

TEST(ScanCursors, PlainOnesBelongToTheOwnRack) {
  const auto ring = two_racks();
  const ScanCursors cursors(*ring, Form::Plain);
  EXPECT_EQ(cursors.encode(page_with("6"), kReplicas, 0), page_with("6"));
  EXPECT_EQ(cursors.encode(page_with("6"), kReplicas, 1), std::nullopt);
  EXPECT_EQ(cursors.encode(page_with("0"), kReplicas, 1), page_with("0"));
  EXPECT_EQ(cursors.decode("6", kReplicas).value().replica, 0U);
  EXPECT_EQ(cursors.decode("6", kReplicas).value().store_cursor, "6");
}

}  // namespace
}  // namespace kvferry::ring::scan_cursors_test
