#include "ring/stores/callback_order.h"

#include <string>

#include <gtest/gtest.h>

namespace kvferry::convergence::callback_order_test {
namespace {

CallbackOrder::OperationPtr operation(std::size_t servers, char name, std::string& finished) {
  auto made = std::make_shared<CallbackOrder::Operation>();
  made->server_count = servers;
  made->finish = [name, &finished] { finished += name; };
  return made;
}

TEST(CallbackOrder, HoldsOnlyWhatFollowsAnIncompleteOperationOnItsServer) {
  CallbackOrder order(2);
  std::string finished;
  const auto both = operation(2, 'L', finished);
  order.on_arrival(0, both);
  order.on_arrival(0, operation(1, 'a', finished));
  order.on_arrival(1, operation(1, 'b', finished));
  EXPECT_EQ(finished, "b");
  order.on_arrival(1, both);
  EXPECT_EQ(finished, "bLa");
}

TEST(CallbackOrder, FinishesOperationsThatServersOrderDifferently) {
  CallbackOrder order(2);
  std::string finished;
  const auto first = operation(2, 'X', finished);
  const auto second = operation(2, 'Y', finished);
  order.on_arrival(0, first);
  order.on_arrival(1, second);
  order.on_arrival(0, second);
  order.on_arrival(1, first);
  EXPECT_EQ(finished.size(), 2U);
  EXPECT_TRUE(order.is_clear(0) && order.is_clear(1));
}

}  // namespace
}  // namespace kvferry::convergence::callback_order_test
