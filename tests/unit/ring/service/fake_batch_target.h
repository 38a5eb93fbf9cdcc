// FakeBatchTarget: keeps batches of Redis requests open until the test answers them.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "ring/service/request_batcher.h"

namespace kvferry::convergence {

class FakeBatchTarget final : public BatchTarget {
 public:
  struct Open {
    RequestBatch batch{};
    std::vector<std::string> commands{};  // Their words, with blanks between them.
    BatchHandler done{};
  };

  void submit(RequestBatch batch, BatchHandler done) override {
    Open& one = open.emplace_back(Open{.batch = std::move(batch), .done = std::move(done)});
    LogRequest request;
    EXPECT_TRUE(for_each_in(one.batch.requests, request,
                            [&] { one.commands.push_back(words_of(request.command)); }));
    EXPECT_EQ(one.commands.size(), one.batch.size());
  }
  void flush() override {}

  /// Answers each request that is Done with `reply`, or with its own words as a simple string.
  void finish(std::size_t index, std::vector<Outcome> outcomes = {}, const std::string& reply = {},
              std::optional<std::size_t> stopped_at = {}) {
    Open one = std::move(open.at(index));
    open.erase(open.begin() + static_cast<std::ptrdiff_t>(index));
    BatchResult result{.outcomes = std::move(outcomes), .stopped_at = stopped_at};
    for (std::size_t i = 0; i < one.commands.size(); ++i) {
      const bool is_done = result.outcomes.empty() || result.outcomes.at(i) == Outcome::Done;
      const std::string text = reply.empty() ? "+" + one.commands[i] + "\r\n" : reply;
      Encoder(result.replies).put(is_done ? std::string_view(text) : std::string_view());
    }
    one.done(std::move(result));
  }

  std::vector<Open> open;

 private:
  static std::string words_of(std::string_view command) {
    std::string words;
    for (int number = 0; !command.empty(); ++number) {
      const std::string_view line = command.substr(0, command.find('\r'));
      command.remove_prefix(line.size() + 2);
      if (number != 0 && number % 2 == 0) {
        words.append(words.empty() ? "" : " ").append(line);
      }
    }
    return words;
  }
};

}  // namespace kvferry::convergence
