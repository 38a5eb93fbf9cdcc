"""Every file in examples/ is accepted by the program; test_lua_examples.py says what those in Lua do."""

import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from support import kvferry as kvferry_support
from support.certificates import Authority
from support.ports import free_port
from support.process import is_listening

EXAMPLES = Path(__file__).resolve().parents[3] / "examples"
RING = EXAMPLES / "ring"  # Nodes of a ring; test_ring_command.py and test_ring_lua.py read them.
API = EXAMPLES / "api"  # Fragments of scripts; test_lua_docs.py and test_routelib_docs.py run them.
FILES = sorted(file for file in EXAMPLES.rglob("*.yml") if file.parent != RING)
# test_readme.py runs routes.lua.
SCRIPTS = sorted(file for file in EXAMPLES.rglob("*.lua") if file.parent not in (EXAMPLES, RING, API))
PROGRAMS = sorted(file for file in EXAMPLES.rglob("*") if file.is_file() and not file.suffix)
EMBED_FILES = sorted([*EXAMPLES.rglob("*.cc"), *EXAMPLES.rglob("*.txt")])
EMBED_LINES_MAX = 99
DEMO_PORTS = 12
START_ARGUMENTS = {"migrate_by_time.lua": "switch_1:done_2"}


@pytest.mark.parametrize("file", sorted(EXAMPLES.rglob("*.json")), ids=lambda file: file.name)
def test_an_mcrouter_example_is_valid(file):
    subprocess.run([kvferry_support.program(), "mcrouter", "--validate-config", "-f", file], check=True)


def test_there_are_examples():
    assert FILES and SCRIPTS
    assert PROGRAMS == [RING / "demo", RING / "trial"]  # Each needs a test of its own, below or in test_readme.py.


@pytest.fixture(name="certificates", scope="module")
def fixture_certificates(tmp_path_factory):
    """A directory with the files that examples name."""
    folder = tmp_path_factory.mktemp("examples")
    Authority(folder / "certs").issue("proxy")
    return folder


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.name)
def test_the_program_accepts(file, certificates):
    done = subprocess.run([kvferry_support.program(), "check", file], capture_output=True, text=True, timeout=60,
                          cwd=certificates, env={**os.environ, "STATE_DIRECTORY": ""})  # A clone has none.
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("file", SCRIPTS, ids=lambda file: file.name)
def test_the_program_accepts_the_script(scripted, file):
    # Nothing listens on the ports that it names: a backend that is down does not keep a configuration from starting.
    server = scripted(file.read_text(), proxy_arg=START_ARGUMENTS.get(file.name, ""))
    assert any(name.startswith("funcs_") for name in server.stats("proxyfuncs"))


@pytest.mark.parametrize("file", sorted([*RING.glob("*.yml"), EXAMPLES / "ring-etcd.yml"]), ids=lambda file: file.name)
def test_each_ring_node_converges_and_draws_no_warning(file):
    assert "\n  convergence: on\n" in file.read_text()
    done = subprocess.run([kvferry_support.program(), "check", file], capture_output=True, text=True, timeout=60,
                          cwd=EXAMPLES.parent)
    assert done.returncode == 0 and "warning" not in done.stderr, done.stderr


def test_the_embedding_example_builds_against_a_moved_installation_and_runs(tmp_path):
    assert {file.parent for file in EMBED_FILES} == {EXAMPLES / "embed"}
    assert sum(len(file.read_text().splitlines()) for file in EMBED_FILES) <= EMBED_LINES_MAX
    build = kvferry_support.program().parent
    if not (build / "src/server/embed/cmake_install.cmake").exists():
        pytest.skip("the program is not in its build folder, which has the library")

    def call(*argv):
        done = subprocess.run(argv, capture_output=True, timeout=900, check=False)
        assert done.returncode == 0, (done.stdout + done.stderr).decode(errors="replace")
        return done

    call("cmake", "--install", build, "--component", "Development", "--prefix", tmp_path / "first")
    prefix = (tmp_path / "first").rename(tmp_path / "moved")
    assert not (prefix / "bin").exists()
    compiler = re.search(r'CMAKE_CXX_COMPILER "(.*)"', next(build.glob("CMakeFiles/*/CMakeCXXCompiler.cmake")).read_text())[1]
    # The library shares the example's copies of standard templates, so a sanitizer must see their atomic operations too.
    sanitizers = re.search(r"^KVFERRY_SANITIZE:STRING=(.*)", (build / "CMakeCache.txt").read_text(), re.MULTILINE)[1]
    flags = [f"-DCMAKE_CXX_FLAGS=-fsanitize={sanitizers}"] if sanitizers else []
    call("cmake", "-S", EXAMPLES / "embed", "-B", tmp_path / "build", "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={prefix}",
         f"-DCMAKE_CXX_COMPILER={compiler}", *flags)
    call("cmake", "--build", tmp_path / "build")
    done = call(tmp_path / "build/greeter")
    assert (done.stdout, done.stderr) == (b"$12\r\nHello, world\r\n", b"")
    for folder in (prefix, tmp_path / "build"):
        shutil.rmtree(folder)  # Both are large, and pytest keeps the folders of earlier runs.


def test_the_program_has_no_dispatchers(tmp_path):
    file = tmp_path / "pool.yml"
    file.write_text("app: {protocol: redis, listen: '127.0.0.1:0', servers: [dispatcher+db]}\n")
    done = kvferry_support.run("-c", file)
    assert done.returncode == 1 and "there is no dispatcher 'db'" in done.stderr, done.stderr


@pytest.fixture(name="demo")
def fixture_demo(tmp_path, request):
    """Starts the ring demo on free ports, and checks afterwards that it has left no node and no file behind."""
    ports = []
    while len(ports) < DEMO_PORTS:
        port = free_port()
        ports = ports + [port] if ports and port == ports[-1] + 1 else [port]
    environment = {**os.environ, "KVFERRY_BINARY": str(kvferry_support.program()), "TMPDIR": str(tmp_path)}
    command = [RING / "demo", *getattr(request, "param", []), str(ports[0])]
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as child:
        yield child
        child.terminate()
    assert not any(map(is_listening, ports)) and not list(tmp_path.iterdir())
    assert str(tmp_path) not in subprocess.check_output(["ps", "-eww", "-o", "args"], text=True, errors="replace")


def test_the_ring_demo_heals_a_node(demo):
    output, _ = demo.communicate(timeout=600)
    assert demo.returncode == 0, output
    assert " down " in output
    last = [line.partition(": ")[2] for line in output.splitlines() if line.startswith("store of node")][-3:]
    assert len(set(last)) == 1 and last[0].startswith("3000 old values, 2000 new values, visits = 200,"), output


@pytest.mark.parametrize("demo", [["--jobs"]], indirect=True)
def test_the_ring_demo_runs_each_job_once_although_the_leader_dies(demo):
    assert list(EXAMPLES.rglob("*.py")) == [RING / "job_queue.py"]
    output, _ = demo.communicate(timeout=600)
    assert demo.returncode == 0, output
    rack = output.partition("Kill the leader, node ")[2][:1]
    assert "dc1/%s/0 down" % rack in output and "has logged 0 errors" in output, output
    assert output.count("each of the 150 jobs has run once") == 3, output


def test_the_ring_demo_cleans_up_when_it_is_stopped(demo):
    assert any("healthy" in line for line in demo.stdout)
    demo.send_signal(signal.SIGTERM)
    assert demo.wait(timeout=60) == 128 + signal.SIGTERM
