// The commands that switch a client's tracking on and off, and that describe it.
//
// Threads: They run on the worker that owns the connection.
#pragma once

#include "proxy/front/redis/resp_parts.h"

namespace kvferry::front {

void client_tracking(RespParts& client, RespParts::Args args, resp::ReplyWriter& reply);
void client_caching(RespParts& client, RespParts::Args args, resp::ReplyWriter& reply);
void client_get_redirect(const RespParts& client, resp::ReplyWriter& reply);
void client_tracking_info(const RespParts& client, resp::ReplyWriter& reply);

}  // namespace kvferry::front
