// Item: a client's value in a durable database, with its attributes.
//
// Lifetime: An item does not own `value`. In an item that a Transaction returns, the view is valid
//           until the next call of that transaction.
#pragma once

#include "store/script/item.h"

namespace kvferry::durable {

using Item = script::Item;

}  // namespace kvferry::durable
