kvferry_library(base LIBS kvf_utfcpp)
