#include "ring/node/convergence_json.h"

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ring/node/report_sample.h"

namespace kvferry::ring::convergence_json_test {
namespace {

using testing::HasSubstr;

/// The sample's JSON with the first `part` replaced.
std::string sample_with(const std::string& part, const std::string& replacement) {
  std::string json = compose_report_json(make_report_sample());
  return json.replace(json.find(part), part.size(), replacement);
}

std::string rewritten(const std::string& json) {
  const auto parsed = parse_report_json(json);
  if (!parsed) {
    return parsed.error().text();
  }
  const std::optional<convergence::Report>& report = *parsed;
  return report ? compose_report_json(*report) : "off";
}

TEST(ConvergenceJson, NamesTheStateOfEachMember) {
  const std::string json = compose_report_json(make_report_sample());
  EXPECT_TRUE(json.starts_with(R"({"convergence":"on","name":"dc1/a/0","state":"recovering",)"));
  EXPECT_THAT(
      json,
      HasSubstr(R"({"name":"dc1/b/0","address":"10.0.0.2:8101","self":false,)"
                R"("state":"serving","behind_seconds":7.250,)"
                R"("synced_age_seconds":4.500,"clock_offset_seconds":-0.125,)"
                R"("records":102,"hint_bytes":0,"refuses_writes":false,"tokens":"","load":null})"));
  EXPECT_THAT(json, HasSubstr(R"("state":"down","behind_seconds":null)"));
  EXPECT_THAT(json, HasSubstr(R"("recovery":{"running":true,"done":25,"total":100,"runs":4})"));
  EXPECT_THAT(json, HasSubstr(R"("repaired_keys":{"write":301,"read":302,"hint":303,)"));
}

TEST(ConvergenceJson, ReadsWhatItWrites) {
  convergence::Report report = make_report_sample();
  report.members[0].name = "quote\" newline\n brace{";
  const std::string json = compose_report_json(report);
  EXPECT_EQ(rewritten(json), json);
  EXPECT_EQ(rewritten(compose_report_json({})), compose_report_json({}));
  EXPECT_EQ(rewritten(compose_convergence_off_json()), "off");
}

TEST(ConvergenceJson, IgnoresUnknownMembers) {
  EXPECT_EQ(rewritten(sample_with(R"("name")", R"("later":[{}],"name")")),
            compose_report_json(make_report_sample()));
}

TEST(ConvergenceJson, NamesTheLeaderOfEachRange) {
  EXPECT_THAT(compose_report_json(make_report_sample()),
              HasSubstr(R"("protocol":2,"ranges":[{"name":"0","own":true,"leader":"dc1/b/0",)"
                        R"("term":11,"replicas":[{"name":"dc1/a/0","role":"copying",)"
                        R"("voter":true,"behind_entries":12},)"));
}

TEST(ConvergenceJson, ReadsTheReportOfThePreviousRelease) {
  std::string json = compose_report_json(make_report_sample());
  json.replace(json.find(R"(,"stop_obstacle")"), std::string::npos, "}");
  EXPECT_THAT(rewritten(json), HasSubstr(R"("stop_obstacle":"","contacting":false})"));
}

TEST(ConvergenceJson, NamesTheMemberThatIsWrong) {
  EXPECT_THAT(rewritten(""), HasSubstr("not a JSON object"));
  EXPECT_THAT(rewritten("[]"), HasSubstr("not a JSON object"));
  EXPECT_THAT(rewritten(std::string(100'000, '[')), HasSubstr("not a JSON object"));
  EXPECT_THAT(rewritten("{}"), HasSubstr("'convergence'"));
  EXPECT_THAT(rewritten(sample_with(R"("on")", R"("maybe")")), HasSubstr("'convergence'"));
  EXPECT_THAT(rewritten(sample_with("recovering", "dancing")), HasSubstr("'state'"));
  EXPECT_THAT(rewritten(sample_with(":103", ":-1")), HasSubstr("'tombstones'"));
  EXPECT_THAT(rewritten(sample_with("7.250", R"("7")")), HasSubstr("'behind_seconds'"));
  EXPECT_THAT(rewritten(sample_with("[{", "[1,{")), HasSubstr("'members'"));
  EXPECT_THAT(rewritten(sample_with(R"("hints")", R"("other")")), HasSubstr("'hints'"));
  EXPECT_THAT(rewritten(sample_with("copying", "dancing")), HasSubstr("'role'"));
  EXPECT_THAT(rewritten(sample_with(R"("protocol":2)", R"("protocol":4294967296)")),
              HasSubstr("'protocol'"));
}

}  // namespace
}  // namespace kvferry::ring::convergence_json_test
