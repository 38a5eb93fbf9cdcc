#include "proxy/observe/sampler.h"

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/call/tracer.h"

namespace kvferry::observe::sampler_test {
namespace {

using memcache::ReplyCode;

class SamplerTest : public ::testing::Test, public call::ReplySink {
 protected:
  call::Flow on_reply(call::Call& /*call*/, const call::ReplyPart& part) override {
    received_ += part.bytes;
    return part.is_last ? call::Flow::Continue : call::Flow::Pause;
  }

  void configure(const Settings& settings) {
    hub_.configure(settings, {});
    sampler_ = observer_.make_sampler("main", false);
  }

  void begin_get(call::Call& call, std::string_view key) {
    call.sink = this;
    call.command = memcache::Command::Get;
    sampler_->observe(call, memcache::Request{.command = call.command,
                                              .key_count = 1,
                                              .line = key,
                                              .key = key,
                                              .keys = key,
                                              .value = {}});
  }

  void get(std::string_view key) {
    call::Call call;
    begin_get(call, key);
    call::answer(call, "END\r\n", ReplyCode::End);
  }

  std::vector<Span> take_spans() {
    std::vector<Span> spans;
    hub_.queues().at(0)->drain(kQueuedSpansMax, [&](const Span& span) { spans.push_back(span); });
    return spans;
  }

  Hub hub_;
  WorkerObserver observer_{hub_, 0, 7};
  std::unique_ptr<Sampler> sampler_;
  std::string received_;
};

TEST_F(SamplerTest, DoesNotExistWhileEverythingIsOff) {
  configure({});
  EXPECT_EQ(sampler_, nullptr);
  EXPECT_TRUE(hub_.queues().empty());
}

TEST_F(SamplerTest, SamplesEachFeatureAtItsRateEvenIfRequestsAlternate) {
  configure({.keys = {.sampling = 0.1}, .traces = {.is_on = true, .sampling = 0.01}});
  for (int i = 0; i < 100'000; ++i) {
    get(i % 2 == 0 ? "even" : "odd");
  }
  const std::vector<HotKey> keys = hub_.keys().hot_keys({}, 9, {});
  ASSERT_EQ(keys.size(), 2U);
  EXPECT_NEAR(static_cast<double>(keys[0].samples), 5000, 300);
  EXPECT_NEAR(static_cast<double>(keys[1].samples), 5000, 300);
  EXPECT_NEAR(static_cast<double>(take_spans().size()) / 4, 1000, 130);
}

TEST_F(SamplerTest, PassesPartsAndPausesThroughAndRestoresTheSink) {
  configure({.keys = {.sampling = 1}, .traces = {.is_on = true, .sampling = 1}});
  call::Call call;
  begin_get(call, "k");
  call::trace_call(call, call::Callee::Backend, "b");
  const std::string half(1000, 'v');
  call::ReplyPart part{.bytes = half, .code = ReplyCode::Value, .is_first = true, .is_last = false};
  EXPECT_EQ(call.sink->on_reply(call, part), call::Flow::Pause);
  std::swap(part.is_first, part.is_last);
  EXPECT_EQ(call.sink->on_reply(call, part), call::Flow::Continue);
  EXPECT_EQ(received_, half + half);
  EXPECT_EQ(call.sink, this);
  EXPECT_EQ(hub_.keys().big_keys({}, 9).at(0).size.bytes, 2000U);
  std::vector<SpanKind> kinds;
  for (const Span& span : take_spans()) {
    kinds.push_back(span.kind);  // NOLINT(performance-inefficient-vector-operation): a test
  }
  EXPECT_EQ(kinds, (std::vector{SpanKind::Parse, SpanKind::Route, SpanKind::Backend,
                                SpanKind::Reply, SpanKind::Request}));
}

TEST_F(SamplerTest, ACallAfterTheReplyJoinsItsOwnTraceOrNone) {
  configure({.traces = {.is_on = true, .sampling = 1}});
  call::Call call;
  begin_get(call, "k");
  call::answer(call, "END\r\n", ReplyCode::End);
  const SpanContext request = take_spans().back().context;

  const auto sent = parse_traceparent(call::trace_call(call, call::Callee::Peer, "p"));
  call::answer(call, "END\r\n", ReplyCode::End);
  const Span late = take_spans().at(0);
  EXPECT_EQ(sent, late.context);
  EXPECT_EQ(late.parent, request.span);

  for (std::size_t i = 0; i < kRecentTracesMax; ++i) {
    get("k");
  }
  EXPECT_EQ(call::trace_call(call, call::Callee::Peer, "p"), "");
  EXPECT_EQ(call.sink, this);
}

TEST_F(SamplerTest, DropsSpansBeyondTheQueueAndRequestsBeyondTheTaps) {
  configure({.traces = {.is_on = true, .sampling = 1}});
  std::deque<call::Call> calls(kTapsMax + 1);
  for (call::Call& call : calls) {
    begin_get(call, "k");
  }
  EXPECT_EQ(hub_.dropped_spans(), 1U);
  for (call::Call& call : calls) {
    call::answer(call, ".", ReplyCode::End);
  }
  EXPECT_EQ(received_.size(), calls.size());
  EXPECT_EQ(take_spans().size(), kQueuedSpansMax);
  EXPECT_EQ(hub_.dropped_spans(), 1 + 4 * kTapsMax - kQueuedSpansMax);
}

}  // namespace
}  // namespace kvferry::observe::sampler_test
