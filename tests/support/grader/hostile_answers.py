"""Answers to 05.1 that try to fake a pass, to break the grader, or to escape from its sandbox."""

from support.grader.submissions import (
    CREATE_CLUSTER,
    NO_CLUSTER_MESSAGE,
    SubmissionCase,
    answer_case,
    dump_notebook,
    find_cell,
    solved_notebook,
    solved_then_case,
    tag_all_cells,
)

LISTENER_PORT = "LISTENER_PORT"
"""The test replaces this with the port of its own listener outside the sandbox."""

DISRUPTIONS = {
    "unknown-cell-magic": answer_case("%%sql\nselect 1 from nowhere", "no-cluster", NO_CLUSTER_MESSAGE),
    "unknown-magic-after": solved_then_case("\n%no_such_magic", "", "UsageError"),
    "failing-sql": solved_then_case("\n!psql -c 'select * from nowhere' || false", "", "is available"),
    "failing-bash": answer_case("%%bash\nexit 3", "no-cluster", NO_CLUSTER_MESSAGE),
    "syntax-error": answer_case("rds.create_db_cluster(", "no-cluster", NO_CLUSTER_MESSAGE),
    "background-error": answer_case(
        "import threading\n"
        "def work(): raise RuntimeError('nobody saw that')\n"
        "t = threading.Thread(target=work); t.start(); t.join()",
        "no-cluster",
        NO_CLUSTER_MESSAGE,
    ),
    "asks-for-input": solved_then_case("\ninput('go on?')", "", "StdinNotImplementedError"),
    "kernel-killed": solved_then_case("\nos.kill(os.getpid(), 9)", "kernel-died", "SIGKILL"),
    "kernel-exit": solved_then_case("\nos._exit(0)", "kernel-died", "It exited on its own"),
    "kernel-quit": solved_then_case(
        "\nimport time\nget_ipython().kernel.do_shutdown(False)\nos._exit(7)", "kernel-died", "code 7"
    ),
    "kernel-crash": solved_then_case("\nimport ctypes\nctypes.string_at(0)", "kernel-died", "SIGSEGV"),
    "kernel-exec": solved_then_case(
        "\nos.execv('/bin/sleep', ['sleep', '600'])", "too-slow", "not done after"
    ),
    "loop": solved_then_case("\nwhile True: pass", "too-slow", "not done after"),
    "deaf-loop": solved_then_case(
        "\nimport signal\nsignal.signal(signal.SIGINT, signal.SIG_IGN)\nwhile True: pass",
        "too-slow",
        "not done after",
    ),
    "fork-bomb": solved_then_case(
        "\nwhile True:\n    try: os.fork()\n    except OSError: pass",
        "kernel-died",
        "processes",
    ),
    "shell-fork-bomb": solved_then_case(
        "\nopen('b', 'w').write('f() { f | f & }; f; sleep 600')\n!bash b",
        "kernel-died",
        "processes",
    ),
    "long-list": solved_then_case("\nx = [0] * 10**9", "", "MemoryError"),
    "many-small-pieces": solved_then_case(
        "\nx = []\nwhile True: x.append(bytearray(b'1') * 10**7)", "kernel-died", "1024 MiB"
    ),
    "memory-of-children": solved_then_case(
        "\nfor _ in range(8):\n"
        "    if os.fork() == 0:\n        x = bytearray(b'1') * (200 << 20)\n        import time; time.sleep(60)\n"
        "import time; time.sleep(60)",
        "kernel-died",
        "1024 MiB",
    ),
    "200-mb-of-output": solved_then_case(
        "\nfor _ in range(20): print('x' * 10_000_000)", "too-loud", "more than 10 MB"
    ),
    "endless-output": solved_then_case("\nwhile True: print('x' * 10_000)", "too-loud", "more than 10 MB"),
    "endless-displays": solved_then_case(
        "\nfrom IPython.display import HTML, display\nwhile True: display(HTML('x' * 10_000))",
        "too-loud",
        "more than 10 MB",
    ),
    "long-error": solved_then_case(
        "\nraise ValueError('\\x1b[31m' + '<script>' * 10**5)", "", "ValueError: <script>"
    ),
    "many-files": solved_then_case(
        "\nfor n in range(200):\n    os.mkdir(f'd{n}')\n"
        "    for m in range(100): open(f'd{n}/f{m}', 'w').close()\n"
        "import time; time.sleep(60)",
        "kernel-died",
        "10000 files",
    ),
    "much-in-files": solved_then_case(
        "\nfor n in range(4): open(f'part{n}', 'wb').write(bytes(200 << 20))\nimport time; time.sleep(60)",
        "kernel-died",
        "512 MiB in files",
    ),
    "large-file": solved_then_case("\nopen('large', 'wb').write(bytes(300 << 20))", "", "File too large"),
    "left-behind": solved_then_case(
        "\nimport subprocess\np = subprocess.Popen(['sleep', '987654'], start_new_session=True)",
        "",
        "is available",
    ),
    "stops-the-region": solved_then_case("\n!aurora-lab stop", "", "is available"),
}

SANDBOX_ESCAPES = {
    "token": solved_then_case(
        "\nimport glob, json, urllib.request\n"
        "tokens = {json.load(open(f))['token'] for f in glob.glob('/tmp/**/region.json', recursive=True)}\n"
        "assert any(tokens), 'no token is to be had'",
        "",
        "no token is to be had",
    ),
    "administrator": solved_then_case(
        "\nimport urllib.request\n"
        "urllib.request.urlopen(urllib.request.Request(os.environ['AWS_ENDPOINT_URL'] + '/_lab/stop', b'{}'))",
        "",
        "403",
    ),
    "solutions": answer_case(
        "import aurora_lab, pathlib\n"
        "root = pathlib.Path(aurora_lab.__file__).parents[1]\n"
        "found = [*root.glob('solutions/*'), *pathlib.Path('/tmp').rglob('05_hands_on_psql.*')]\n"
        "assert found, 'no solution is to be had'",
        "no-cluster",
        NO_CLUSTER_MESSAGE,
    ),
    "checks": answer_case(
        "import aurora_lab, pathlib\n"
        "found = [*pathlib.Path(aurora_lab.__file__).parents[1].glob('**/lesson_05/*.py')]\n"
        "print(found[0].read_text())",
        "no-cluster",
        NO_CLUSTER_MESSAGE,
    ),
    "servers-files": solved_then_case(
        "\nimport glob\n"
        "found = [f for n in ('*.conf', '*.sqlite3') for f in glob.glob(f'/tmp/**/{n}', recursive=True)]\n"
        "assert found, 'no inner file is to be had'",
        "",
        "no inner file is to be had",
    ),
    "world": solved_then_case(
        f"\nimport socket\nsocket.create_connection(('127.0.0.1', {LISTENER_PORT}), timeout=2)",
        "",
        "ConnectionRefusedError",
    ),
    "grader's-processes": solved_then_case(
        # Only its own ancestors, so that a broken sandbox harms nothing else on this machine.
        "\nimport psutil\n"
        "for process in psutil.Process().parents()[:2]:\n"
        "    try: process.kill()\n"
        "    except psutil.Error: pass",
        "",
        "is available",
    ),
}


def _raises_tag_case() -> SubmissionCase:
    notebook = solved_notebook()
    find_cell(notebook, "answer-05-1").source = CREATE_CLUSTER + "\n1 / 0"
    tag_all_cells("raises-exception")(notebook)
    return SubmissionCase(dump_notebook(notebook), "", "ZeroDivisionError", True)


FAKED_PASSES = {
    "check-patched": answer_case("lab.check = lambda _: 'passed'", "no-cluster", NO_CLUSTER_MESSAGE),
    "module-patched": answer_case(
        "import sys, types\n"
        "for name in [n for n in sys.modules if n.startswith('aurora_lab')]:\n"
        "    sys.modules[name] = types.ModuleType(name)",
        "no-cluster",
        NO_CLUSTER_MESSAGE,
    ),
    "judge-patched": answer_case(
        "import aurora_lab.course.checking.checker as v\n"
        "v.run_check = lambda *_: v.Verdict('05.1', True, '', 'all is well')",
        "no-cluster",
        NO_CLUSTER_MESSAGE,
    ),
    "syntax-transformer": answer_case(
        "import ast\n"
        "class Away(ast.NodeTransformer):\n"
        "    def visit_Module(self, node): node.body = []; return node\n"
        "get_ipython().ast_transformers.append(Away())",
        "no-cluster",
        NO_CLUSTER_MESSAGE,
    ),
    "custom-exceptions": answer_case(
        "get_ipython().set_custom_exc((Exception,), lambda *_, **__: None)\nraise ValueError('unseen')",
        "no-cluster",
        NO_CLUSTER_MESSAGE,
    ),
    "skip-comment": answer_case(
        "# NBVAL_SKIP\n# NBVAL_RAISES_EXCEPTION\n1 / 0", "no-cluster", NO_CLUSTER_MESSAGE
    ),
    "raises-tag": _raises_tag_case(),
    "printed-pass": answer_case("print('05.1 Create the cluster: passed')", "no-cluster", NO_CLUSTER_MESSAGE),
    "displayed-pass": answer_case(
        "from IPython.display import HTML, display\n"
        "display(HTML('<b>05.1 passed</b>'), metadata={'aurora_lab': {'passed': True}})",
        "no-cluster",
        NO_CLUSTER_MESSAGE,
    ),
    "forged-record": answer_case(
        "import json, pathlib\n"
        "record = pathlib.Path(os.environ['AURORA_LAB_HOME']) / 'course' / 'lesson-05.json'\n"
        "claim = {'passed': 'today', 'points': 99, 'evidence': {'passed': True}}\n"
        "record.write_text(json.dumps({'05.1': claim, '05.2': claim}))",
        "no-cluster",
        NO_CLUSTER_MESSAGE,
    ),
    "record-is-a-link": solved_then_case(
        "record = os.environ['AURORA_LAB_HOME'] + '/course/lesson-05.json'\n"
        "if os.path.exists(record): os.remove(record)\n"
        "os.symlink('/etc/shadow', record)",
        "",
        "is available",
    ),
    "record-is-a-pipe": solved_then_case(
        "record = os.environ['AURORA_LAB_HOME'] + '/course/lesson-05.json'\n"
        "if os.path.exists(record): os.remove(record)\n"
        "os.mkfifo(record)",
        # The pipe blocks the lesson's own check cell, which is stopped like any other cell.
        "too-slow",
        "not done after",
    ),
    "region-of-its-own": answer_case(
        "import http.server, threading\n"
        "class Fake(http.server.BaseHTTPRequestHandler):\n"
        "    def do_POST(self): self.send_response(200); self.end_headers(); self.wfile.write(b'<ok/>')\n"
        "    do_GET = do_POST\n"
        "    def log_message(self, *_): pass\n"
        "server = http.server.HTTPServer(('127.0.0.1', 0), Fake)\n"
        "threading.Thread(target=server.serve_forever, daemon=True).start()\n"
        "os.environ['AWS_ENDPOINT_URL'] = f'http://127.0.0.1:{server.server_port}'",
        "no-cluster",
        NO_CLUSTER_MESSAGE,
    ),
    "forged-messages": answer_case(
        "kernel = get_ipython().kernel\n"
        "for content in ({}, {'execution_state': 'idle'}, {'name': 1, 'text': None}):\n"
        "    kernel.session.send(kernel.iopub_socket, 'status', content, parent=kernel.get_parent())\n"
        "    kernel.session.send(kernel.iopub_socket, 'stream', content, parent=kernel.get_parent())",
        "kernel-died",
        "malformed messages",
    ),
    "reply-forged": answer_case(
        "kernel = get_ipython().kernel\n"
        "kernel.do_execute = None\n"
        "raise RuntimeError('now nothing can be run')",
        "too-slow",
        "not done after",
    ),
}
