"""An admin server with `tls` serves its token's paths only through HTTPS, and the probes in plain HTTP too."""

import http.client
import ssl

import pytest

from support.certificates import Authority, client_context
from support.kvferry import run, store
from support.ports import free_port
from support.process import wait_for

WAIT_SECONDS = 30
TOKEN = "sesame"


class SecurePort:
    def __init__(self, kvferry, folder):
        self.authority, self.port = Authority(folder), free_port()
        self.files = self.authority.issue("admin")
        self.text = store() + (f"kvferry:\n  admin:\n    listen: 127.0.0.1:{self.port}\n    token: {TOKEN}\n"
                               f"    tls: {{cert: {self.files.cert}, key: {self.files.key}}}\n")
        self.server = kvferry(self.text)

    def ask(self, path: str, method="GET", token=TOKEN, authority=None):
        """Uses TLS if there is an `authority` to trust."""
        connection = (http.client.HTTPSConnection("127.0.0.1", self.port, timeout=WAIT_SECONDS, context=client_context(authority))
                      if authority else http.client.HTTPConnection("127.0.0.1", self.port, timeout=WAIT_SECONDS))
        try:
            connection.request(method, path, headers={"Authorization": "Bearer " + token})
            response = connection.getresponse()
            return response.status, response.read().decode()
        finally:
            connection.close()


@pytest.fixture
def admin(kvferry, tmp_path):
    return SecurePort(kvferry, tmp_path / "tls")


def test_only_the_probes_answer_in_plain_http(admin):
    for path in ("/healthz", "/readyz"):
        assert [admin.ask(path, token="", authority=each)[0] for each in (None, admin.authority)] == [200, 200]
    for method, path in (("GET", "/metrics"), ("GET", "/"), ("GET", "/dashboard/main.js"), ("POST", "/reload")):
        status, text = admin.ask(path, method)
        assert status == 403 and "https://" in text
    status, metrics = admin.ask("/metrics", authority=admin.authority)
    assert status == 200 and 'at="admin"' in metrics
    assert admin.ask("/metrics", token="wrong", authority=admin.authority)[0] == 401
    assert "is an admin port" in run("ring", "status", f"127.0.0.1:{admin.port}").stderr


def test_a_reload_renews_the_certificate_unless_it_fails_and_can_switch_tls_off(admin, tmp_path):
    other = Authority(tmp_path / "tls", "other")
    other.issue("admin")
    assert admin.ask("/reload", "POST", authority=admin.authority)[0] == 200
    with pytest.raises(ssl.SSLCertVerificationError):
        admin.ask("/metrics", authority=admin.authority)
    admin.files.key.write_text("no key")
    assert admin.ask("/reload", "POST", authority=other)[0] == 409
    assert admin.ask("/metrics", authority=other)[0] == 200
    admin.server.reload(admin.text.rpartition("    tls:")[0])
    wait_for(lambda: admin.ask("/metrics")[0] == 200, WAIT_SECONDS, "plain HTTP serves all paths")
