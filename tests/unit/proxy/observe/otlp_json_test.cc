#include "proxy/observe/otlp_json.h"

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::observe::otlp_json_test {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;

base::SteadyTime at(int nanos) {
  return base::SteadyTime(base::Nanos(nanos));
}

TEST(OtlpBatch, WritesARequestAndAFailedCall) {
  OtlpBatch batch({.service_name = "a\"b", .service_version = "1", .instance_id = "h/2"});
  batch.restart(base::Nanos(1000));
  batch.add({.context = {1, 2, 3},
             .start = at(1),
             .end = at(9),
             .is_redis = true,
             .command = "get",
             .label = Label("main")});
  batch.add({.context = {1, 2, 0xab},
             .parent = 3,
             .start = at(2),
             .end = at(8),
             .kind = SpanKind::Backend,
             .is_error = true,
             .failure = call::FailureKind::Timeout,
             .label = Label("h:1\n")});
  EXPECT_EQ(
      batch.finish(),
      R"({"resourceSpans":[{"resource":{"attributes":[)"
      R"({"key":"service.name","value":{"stringValue":"a\"b"}},)"
      R"({"key":"service.version","value":{"stringValue":"1"}},)"
      R"({"key":"service.instance.id","value":{"stringValue":"h/2"}}]},)"
      R"("scopeSpans":[{"scope":{"name":"kvferry"},"spans":[)"
      R"({"traceId":"00000000000000010000000000000002","spanId":"0000000000000003",)"
      R"("startTimeUnixNano":"1001","endTimeUnixNano":"1009","kind":2,"name":"get","attributes":[)"
      R"({"key":"db.system.name","value":{"stringValue":"redis"}},)"
      R"({"key":"kvferry.pool","value":{"stringValue":"main"}}]},)"
      R"({"traceId":"00000000000000010000000000000002","spanId":"00000000000000ab",)"
      R"("parentSpanId":"0000000000000003","startTimeUnixNano":"1002","endTimeUnixNano":"1008",)"
      R"("kind":3,"name":"backend","attributes":[)"
      R"({"key":"kvferry.backend","value":{"stringValue":"h:1\n"}},)"
      R"({"key":"error.type","value":{"stringValue":"timeout"}}],"status":{"code":2}}]}]}]})");
}

TEST(OtlpBatch, StartsEmptyAfterARestart) {
  OtlpBatch batch({});
  batch.add({.kind = SpanKind::Parse});
  EXPECT_THAT(std::string(batch.finish()), HasSubstr(R"("kind":1,"name":"parse"})"));
  batch.restart({});
  EXPECT_EQ(batch.span_count(), 0U);
  EXPECT_THAT(std::string(batch.finish()), EndsWith(R"("spans":[]}]}]})"));
}

TEST(OtlpResponse, CountsRejectedSpans) {
  EXPECT_EQ(count_rejected_spans(R"({"partialSuccess":{"rejectedSpans":"12"}})"), 12U);
  EXPECT_EQ(count_rejected_spans("{\"partial_success\": {\"rejected_spans\" :\n 3}}"), 3U);
  for (const char* const none :
       {"", "{}", R"({"partialSuccess":{}})", R"({"partialSuccess":{"rejectedSpans":"-1"}})",
        R"({"partialSuccess":{"errorMessage":"\"rejectedSpans\":5"}})", R"({"rejectedSpans")"}) {
    EXPECT_EQ(count_rejected_spans(none), 0U) << none;
  }
}

}  // namespace
}  // namespace kvferry::observe::otlp_json_test
