kvferry_library(stats DEPS base net memcache resp redis_commands watch flash store backend pool pubsub local front config admin)
target_compile_definitions(kvf_stats PUBLIC KVFERRY_VERSION="${PROJECT_VERSION}")
