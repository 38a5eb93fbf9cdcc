kvferry_library(topology DEPS base net resp placement backend)
