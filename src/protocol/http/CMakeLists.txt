kvferry_library(http
  SOURCES
    query.cc
    request.cc
    response.cc
    response_parser.cc
  HEADERS
    field_text.h
    query.h
    request.h
    response.h
    response_parser.h
  DEPS base
  TESTS
    query_test.cc
    request_test.cc
    response_parser_test.cc
    response_test.cc)
