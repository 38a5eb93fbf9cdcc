"""Nodes that learn of each other from a file, from a real DNS server, and from a Florida service."""

import os
import socketserver
import threading

import pytest

from support.ports import free_port
from support.process import Process
from support.seeded_ring import PATIENCE_SECONDS, SeededRing, figure, ring_of, serves, wait_more, wait_replicated, wait_ring


def list_in(file, *lines):
    file.with_suffix(".new").write_text("\n".join(lines))
    file.with_suffix(".new").rename(file)


def test_a_file_adds_and_removes_nodes_and_a_bad_one_changes_nothing(tmp_path, io):
    file = tmp_path / "seeds"
    with SeededRing(tmp_path, io, "file", {"file": file}) as ring:
        a, b, c = ring.nodes
        list_in(file, "# all nodes", "nonsense")
        ring.start(a)
        a.server.wait_log("seeds: line 2: seed 'nonsense'", PATIENCE_SECONDS)
        assert not serves(a)

        list_in(file, a.seed, b.seed, c.seed)
        ring.start(b)
        wait_replicated(a, b)
        for spoil in (lambda: list_in(file), file.unlink, lambda: os.mkfifo(file)):
            spoil()
            wait_more(a, "failures")
            assert ring_of(a) == {a.seed, b.seed, c.seed} and figure(a, "up") == 0

        list_in(file, a.seed, b.seed)
        wait_ring(a, b)
        assert [figure(a, name) for name in ("up", "joined", "peers", "changes")] == [1, 1, 1, 2]


def test_a_file_may_be_utf16_or_have_any_line_ends_and_a_no_break_space_in_it_is_named(tmp_path, io):
    file = tmp_path / "seeds"
    with SeededRing(tmp_path, io, "file", {"file": file}) as ring:
        a, b, c = ring.nodes
        file.write_text("\u00a0" + a.seed, encoding="utf-8")
        ring.start(a)
        a.server.wait_log("line 1: .*the line has a no-break space", PATIENCE_SECONDS)
        file.with_suffix(".new").write_bytes(("%s \r\n\r\n%s\r\n" % (a.seed, b.seed)).encode("utf-16"))
        file.with_suffix(".new").rename(file)
        wait_ring(a, b)
        file.with_suffix(".new").write_bytes(("# all\r%s\r%s\r%s\r" % (a.seed, b.seed, c.seed)).encode())
        file.with_suffix(".new").rename(file)
        wait_ring(a, b, c)


def test_dyn_seeds_hold_until_a_provider_replaces_them_even_by_a_name_of_the_hosts_file(tmp_path, io):
    file = tmp_path / "seeds"
    with SeededRing(tmp_path, io, "file", {"file": file}) as ring:
        a, b, c = ring.nodes
        ring.configured = [c.seed]
        ring.start(b)
        ring.configured = ["127.0.0.1:1:b:dc:0", c.seed]
        ring.start(a)
        assert serves(a)
        b.peer_host = "localhost"
        list_in(file, b.seed)
        wait_ring(a, b, c)
        wait_replicated(a, b)


def test_gossip_goes_on_from_what_a_provider_names(tmp_path, io):
    file = tmp_path / "seeds"
    with SeededRing(tmp_path, io, "file", {"file": file}, gossips=True, gos_interval=100) as ring:
        a, b, c = ring.nodes
        list_in(file, a.seed)
        for node in ring.nodes:
            ring.start(node)
        wait_ring(b, a, c)
        wait_replicated(b, c)


def test_all_strings_of_all_txt_records_count(tmp_path, io, cleanup, monkeypatch):
    port = free_port()

    def dnsmasq(*records):
        server = Process(["/usr/sbin/dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--bind-interfaces",
                          "--listen-address=127.0.0.1", "--port=%d" % port, *("--txt-record=_ring.test," + text for text in records)],
                         tmp_path / "dnsmasq.log")
        cleanup.add(server.kill)
        server.wait_listening(port)
        return server

    monkeypatch.setenv("DYNOMITE_DNS_NAME", "_ring.test.")
    with SeededRing(tmp_path, io, "dns", {"name_servers": "127.0.0.1:%d" % port, "timeout": "1s"}) as ring:
        a, b, c = ring.nodes
        server = dnsmasq(a.seed, b.seed[:9] + "," + b.seed[9:])
        ring.start(a)
        ring.start(b)
        wait_replicated(a, b)
        server.kill()
        wait_more(a, "failures")
        assert ring_of(a) == {a.seed, b.seed}
        dnsmasq(c.seed, *("|" * (200 + number) for number in range(10)))  # Too large for UDP.
        wait_ring(a, b, c)


class FloridaHandler(socketserver.StreamRequestHandler):
    def handle(self):
        self.server.asked.add(self.rfile.readline())
        while self.rfile.readline().strip():
            pass
        self.wfile.write(self.server.response.encode())


@pytest.fixture
def florida():
    """Answers with its `response`, and keeps the first lines of requests in `asked`."""
    with socketserver.TCPServer(("127.0.0.1", 0), FloridaHandler) as server:
        server.response, server.asked = "", set()
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield server
        server.shutdown()


def test_florida_is_found_as_dynomite_finds_it_and_replaces_nodes(tmp_path, io, florida, monkeypatch):
    monkeypatch.setenv("DYNOMITE_FLORIDA_PORT", str(florida.server_address[1]))
    monkeypatch.setenv("DYNOMITE_FLORIDA_REQUEST", "GET /mine HTTP/1.0\r\n\r\n")
    with SeededRing(tmp_path, io, "florida", {}) as ring:
        a, b, c = ring.nodes
        florida.response = "HTTP/1.0 200 OK\r\n\r\npublic-name-of-a:8101:a:dc:0|%s|%s\n" % (b.seed, c.seed)
        ring.start(a)
        wait_ring(a, b, c)
        assert b"GET /mine HTTP/1.0\r\n" in florida.asked
        before, b.peer_port = ring_of(a), free_port()
        for head in ("HTTP/1.0 503 Busy", "HTTP/1.0 200 OK\r\nContent-Length: 99"):
            florida.response = head + "\r\n\r\n" + b.seed
            wait_more(a, "failures")
            assert ring_of(a) == before
        florida.response = "HTTP/1.0 200 OK\r\n\r\n" + b.seed
        wait_ring(a, b, c)


def test_the_next_florida_is_asked_and_a_state_of_an_operator_stays(tmp_path, io, florida):
    endpoints = ["127.0.0.1:%d" % port for port in (free_port(), florida.server_address[1])]
    with SeededRing(tmp_path, io, "florida", {"endpoints": endpoints}) as ring:
        a, b, _ = ring.nodes
        ring.start(a)
        assert "JOINING" in a.console("/state/get_state")
        a.console("/state/standby")
        florida.response = "HTTP/1.0 200 OK\r\n\r\n" + b.seed
        wait_ring(a, b)
        assert "STANDBY" in a.console("/state/get_state")
        assert b"GET /REST/v1/admin/get_seeds HTTP/1.1\r\n" in florida.asked


def test_an_empty_answer_of_florida_does_not_make_a_ring_of_one(tmp_path, io, florida):
    with SeededRing(tmp_path, io, "florida", {"endpoints": ["127.0.0.1:%d" % florida.server_address[1]]}) as ring:
        a, b, _ = ring.nodes
        ring.start(a)
        for body in ("", "\n", "|"):
            florida.response = "HTTP/1.0 200 OK\r\n\r\n" + body
            wait_more(a, "failures")
            assert figure(a, "answers") == 0 and not serves(a)
        for state in ("resuming", "normal"):
            a.console("/state/" + state)
            wait_more(a, "failures")
            assert not serves(a)
        assert "JOINING" in a.console("/state/get_state")
        florida.response = "HTTP/1.0 200 OK\r\n\r\n" + b.seed
        ring.start(b)
        wait_replicated(a, b)
