// Embeds a server whose Redis pool is a C++ class, and sends it a request. See docs/library.md.
#include <iostream>
#include <kvferry/server.h>
#include <memory>
#include <string>

namespace {

constexpr const char* kConfiguration = R"(
kvferry:
  workers: 1
greetings:
  protocol: redis
  listen: 127.0.0.1:0
  servers: [dispatcher+greeter]
  timeout: 30s
)";

class Greeter final : public kvferry::Dispatcher {
 public:
  kvferry::Protocol protocol() const override { return kvferry::Protocol::Redis; }

  void dispatch(const kvferry::Request& request,
                std::shared_ptr<kvferry::Responder> responder) override {
    if (request.arguments.size() != 2 || request.arguments[0] != "GET") {
      responder->fail("only GET is supported");
      return;
    }
    const std::string text = "Hello, " + request.arguments[1];
    if (!responder->reply("$" + std::to_string(text.size()) + "\r\n" + text + "\r\n")) {
      std::cerr << "the reply was malformed\n";
    }
  }
};

int report(const kvferry::Error& error) {
  std::cerr << error.message << '\n';
  return 1;
}

}  // namespace

int main() {
  const auto server = kvferry::Server::create(
      {.yaml = kConfiguration, .dispatchers = {{"greeter", std::make_shared<Greeter>()}}});
  if (const auto started = server->start(); !started) {
    return report(started.error());
  }
  const auto client = server->connect("greetings", kvferry::Protocol::Redis);
  if (!client) {
    return report(client.error());
  }
  const auto reply = client.value()->call({{"GET", "world"}});
  if (!reply) {
    return report(reply.error());
  }
  std::cout << reply.value();
  const auto stopped = server->stop();
  return stopped ? 0 : report(stopped.error());
}
