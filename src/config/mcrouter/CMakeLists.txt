kvferry_library(mcrouter
  DEPS base config
  LIBS nlohmann_json::nlohmann_json)
