kvferry_library(pubsub DEPS base resp redis_commands call)
