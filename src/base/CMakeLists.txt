kvferry_library(base)
