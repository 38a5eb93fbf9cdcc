#include "ring/engine/ranges/log_transport.h"

#include <gtest/gtest.h>

#include "ring/model/batch.h"

namespace kvferry::convergence::log_transport_test {
namespace {

/// Also requires that no prefix of the frame parses.
bool parses(const log::Message& message) {
  std::string bytes = encode(LogHeader{});
  log::append_message(bytes, message);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(parse_log_frame(bytes.substr(0, size)).has_value()) << size;
  }
  return parse_log_frame(bytes).has_value();
}

TEST(LogFrames, RequestsMustFitTheirKind) {
  using enum LogRequest::Kind;
  const auto submission = [](const LogRequest& request, bool is_read = false) {
    return log::Submission{.is_read = is_read, .requests = encode(request)};
  };
  EXPECT_TRUE(parses(submission({Update, {"a", "b"}, "command"})));
  EXPECT_FALSE(parses(submission({Update, {"a"}, "command"}, true)));
  EXPECT_FALSE(parses(submission({Overwrite, {"a", "b"}, "command"})));
  EXPECT_FALSE(parses(submission({Read, {}, "command"})));
  EXPECT_FALSE(parses(log::Submission{.requests = "x"}));
}

TEST(LogFrames, EffectsMustFitTheirKind) {
  const auto append = [](Effect::Kind kind, std::size_t keys) {
    return log::Append{
        .entries = {{.effects = encode(Effect{kind, std::vector<EffectKey>(keys)})}}};
  };
  EXPECT_TRUE(parses(append(Effect::Kind::Update, 2)));
  EXPECT_FALSE(parses(append(Effect::Kind::Update, 0)));
  EXPECT_FALSE(parses(append(Effect::Kind::KeepsExpiry, 2)));
  EXPECT_FALSE(parses(log::Append{.entries = {{.effects = "x"}}}));
}

}  // namespace
}  // namespace kvferry::convergence::log_transport_test
