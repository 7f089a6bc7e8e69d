"""A server that fails when a test tells it to. It has one slot, which is a Python process of this machine."""

import base64
import contextlib
import gzip
import hashlib
import json
import re
import socket
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from device import Device

from cluster_client._support._version import API_REVISION

KEY = "a key of the tests"


class Job:
    def __init__(self, fields):
        self.fields = fields
        self.items = fields["items"]
        self.started = self.received = 0
        self.results = []
        self.logs = []
        self.is_cancelled = self.is_released = self.is_abandoned = False

    @property
    def status(self):
        return "done" if len(self.results) == len(self.items) else "cancelled" if self.is_cancelled else None


class State:
    """The server's data, and the faults that come next."""

    def __init__(self, directory):
        self.directory = directory
        self.files = {}
        self.packages = []
        self.revision = {"apiRevision": API_REVISION}
        self.groups = ["local"]
        self.workers = [{"maxSlots": 1}]
        self.datasets = []
        #: The reports that scripts have sent about their calls, and whether the responses cancel those scripts.
        self.reports, self.cancels_scripts = [], False
        self.jobs = []
        # Pending faults: a request pattern, with a status and headers or None for a cut connection.
        self.faults = []
        #: Responses are cut off after this many results.
        self.cut_after = None
        #: The number of items that may still start, or None for all.
        self.permits = None
        #: While false, a started item has no result yet.
        self.is_finishing = True
        # Extra fields of progress lines, which a job's status has too.
        self.progress = {}
        # Extra fields of a job's status.
        self.status = {}
        #: While true, submissions wait before they are accepted.
        self.is_holding = False
        #: Replaces the device's line for an item. A string "RAW text" is sent as that text.
        self.forged = None
        #: Larger uploads get 413, unread: in response to `Expect` if that is supported, else by closing the connection.
        self.max_upload = None
        self.supports_expect = True
        #: Larger requests get the 413 of a proxy.
        self.proxy_limit = None
        self.responses = {}
        self.requests = []
        self.connections = self.streams = 0
        # The accepted pairs of `Authorization` and `x-client-token`.
        self.accepted = {(f"Bearer {KEY}", None)}
        # The size of each request body on the wire.
        self.received = []
        # The start of each resumable upload, by its id.
        self.unfinished = {}
        self.changed = threading.Condition()
        self.is_stopped = False
        self.devices = {}
        self.starting_device = threading.Lock()

    @property
    def cancelled(self):
        return {number for number, job in enumerate(self.jobs) if job.status == "cancelled"}

    def set(self, **values):
        with self.changed:
            vars(self).update(values)
            self.changed.notify_all()

    def wait_for(self, condition):
        with self.changed:
            assert self.changed.wait_for(condition, 60)

    def work(self):
        def runnable():
            waiting = (job for job in self.jobs if job.started < len(job.items) and not job.is_cancelled)
            return None if self.permits == 0 else next(waiting, None)

        while True:
            with self.changed:
                self.changed.wait_for(lambda: self.is_stopped or runnable())
                if self.is_stopped:
                    return
                job = runnable()
                index, job.started = job.started, job.started + 1
                self.permits = self.permits and self.permits - 1
                self.changed.notify_all()
            line = self.forged or self._run(job.fields, job.items[index])
            with self.changed:
                self.changed.wait_for(lambda: self.is_finishing or self.is_stopped)
                job.results.append({"index": index, "seq": index + 1, **line})
                self.changed.notify_all()

    def _run(self, fields, item):
        def revived(value):
            if "$file" in value:
                return self.files[value["$file"]]
            content = value.get("$bytes", value)
            return base64.b64decode(content) if isinstance(content, str) else content

        for name, digest in fields.get("files", {}).items():
            (self.directory / name).parent.mkdir(exist_ok=True)
            (self.directory / name).write_bytes(self.files[digest])
        with self.starting_device:
            # Start no simulated device after this test server has stopped, because nothing would close it.
            if self.is_stopped:
                return {"error": {"type": "Error", "message": "the server has stopped"}}
            if fields["session"] not in self.devices:
                self.devices[fields["session"]] = Device(self.directory)
        item = json.loads(json.dumps(item), object_hook=revived)
        try:
            return self.devices[fields["session"]].run(self.files[fields["program"]].decode(), fields["args"], item)
        except (OSError, ValueError) as error:
            return {"error": {"type": "Error", "message": f"the device is gone: {error}"}}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def setup(self):
        super().setup()
        self.state = self.server.state
        self.state.connections += 1

    def log_message(self, *_):
        pass

    def do_GET(self):
        self._respond(b"")

    def do_DELETE(self):
        self._respond(b"")

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        if len(body) > (self.state.proxy_limit or len(body)):
            self.send_response(413)
            self.send_header("content-length", "0")
            return self.end_headers()
        self.state.received.append(len(body))
        if upload := self.headers["upload-id"]:
            kept = self.state.unfinished.get(upload, b"")
            if not body or len(kept + body) < int(self.headers["upload-length"]):
                self.state.unfinished[upload] = kept + body
                return self._json(202, {"offset": len(kept + body)})
            body = kept + body
        if self.headers.get("content-encoding") == "gzip":
            body = gzip.decompress(body)
        return self._respond(body)

    def do_PUT(self):
        if not self._rejects_upload():
            self.do_POST()

    def handle_expect_100(self):
        return not self.state.supports_expect or (not self._rejects_upload() and super().handle_expect_100())

    def _rejects_upload(self):
        if self.state.max_upload is None or int(self.headers.get("content-length", 0)) <= self.state.max_upload:
            return False
        self._json(413, {"error": "The upload is too large."})
        self.close_connection = True
        return True

    def _respond(self, body):
        state = self.state
        if self.path != "/api/sessions":  # Reports come at any time, and are listed in `reports`.
            state.requests.append(f"{self.command} {self.path.removesuffix('?acknowledge=1')}")
        if not self.headers["user-agent"]:  # As firewalls do.
            return self._json(403, b"")
        if (self.headers["authorization"], self.headers["x-client-token"]) not in state.accepted:
            return self._json(401, {"error": "Unauthorized"})
        for number, (pattern, fault) in enumerate(state.faults):
            if re.search(pattern, f"{self.command} {self.path}"):
                if fault is None and self._do(body)[0] == 409:
                    break
                del state.faults[number]
                if fault is None:  # The request was carried out, and its response is lost.
                    self.close_connection = True
                    return None
                status, headers = fault
                return self._json(status, {"error": f"status {status} of the tests"}, headers)
        status, content = self._do(body)
        if self.path.startswith("/api/calls") and status == 200:
            return self._stream(content, json.loads(body).get("follow", {}))
        return self._json(status, content)

    def _do(self, body):
        """Handles a request, once for each idempotency key."""
        key, state = self.headers.get("idempotency-key"), self.state
        with state.changed:
            state.changed.notify_all()
            state.changed.wait_for(lambda: not state.is_holding or b'"job"' not in body)
            response = state.responses.get(key) or self._done(body)
            if key and response[0] < 400:
                state.responses[key] = response
            state.changed.notify_all()
            return response

    def _done(self, body):
        state, path = self.state, self.path.partition("?")[0]
        if path == "/api/public-config":
            limits = {"maxCodeBytes": 32768, "maxArgsBytes": 32768}
            stored = {"maxFileBytes": 256 << 20, "maxStorageBytes": 10 << 30}
            return 200, {"customJobLimits": limits, **stored, **state.revision}
        if path == "/api/packages":
            return 200, {"packages": state.packages}
        if path == "/api/groups":
            return 200, {"groups": [{"name": it} for it in state.groups]}
        if path == "/api/workers":
            return 200, {"workers": state.workers}
        if path.startswith("/api/files/") and self.command == "GET":
            return (200, state.files[path[11:]]) if path[11:] in state.files else (404, {"error": "Not found."})
        if path.startswith("/api/files/") and self.command == "DELETE":
            if any(path[11:] in json.dumps(job.items) for job in state.jobs if not job.status):
                return 409, {"error": "The file is in use."}
            return (200, {}) if state.files.pop(path[11:], None) else (404, {"error": "Not found."})
        if path.startswith("/api/files/"):
            state.files[hashlib.sha256(body).hexdigest()] = body
            return 201, {"hash": path[11:], "bytes": len(body)}
        if path == "/api/datasets":
            if "files+json" in self.headers["content-type"]:
                body = b"".join(state.files[it] for it in json.loads(body)["files"])
            state.datasets.append([json.loads(line) for line in body.splitlines()])
            return 201, {"dataset": str(len(state.datasets) - 1), "items": len(state.datasets[-1]), "bytes": len(body)}
        if path == "/api/sessions":
            state.reports.append(json.loads(body))
            return 200, {"id": "0", "cancelled": state.cancels_scripts}
        if path == "/api/calls":
            return self._calls(body)
        if found := re.fullmatch(r"/api/jobs/(\d+)", path):
            return 200, {"status": state.jobs[int(found[1])].status or "running", **state.progress, **state.status}
        if found := re.fullmatch(r"/api/jobs/(\d+)/shards", path):
            return 200, {"map": {"shardsPerCell": 1, "done": [1] * len(state.jobs[int(found[1])].results)}}
        if found := re.match(r"/api/jobs/(\d+)/logs\?after=(\d+)", self.path):  # Even with `follow`, it ends at once.
            lines = state.jobs[int(found[1])].logs[int(found[2]) :]
            return 200, "".join(f"{json.dumps(it)}\n" for it in lines).encode()
        if found := re.fullmatch(r"/api/jobs/(\d+)/cancel", path):
            state.jobs[int(found[1])].is_cancelled = True
            return 200, {}
        return 404, {"error": "Not found."}

    def _calls(self, body):
        state, request = self.state, json.loads(body)
        assert len(body) <= 8 << 20 and len(request.get("follow", ())) <= 256
        for job in request.get("release", ()):
            state.jobs[int(job)].is_cancelled = state.jobs[int(job)].is_released = True
        for job, seq in request.get("received", {}).items():
            state.jobs[int(job)].received = seq
        if "job" not in request:
            return 200, None
        job = request["job"]
        assert len(json.dumps(job["args"])) <= 32768
        named = {job["program"], *job.get("files", {}).values(), *re.findall(r'"\$file":"(\w+)"', body.decode())}
        if missing := sorted(named - state.files.keys()):
            return 409, {"error": "Files are missing.", "missing": missing}
        state.jobs.append(Job(job))
        return 200, str(len(state.jobs) - 1)

    def _stream(self, accepted, followed):
        self.send_response(200)
        self.send_header("transfer-encoding", "chunked")
        self.end_headers()
        results = 0
        for line in self._lines(accepted, followed):
            results += "index" in line
            if self.state.cut_after is not None and results > self.state.cut_after:
                self.close_connection = True
                return
            content, buffer = line.get("value"), b""
            if isinstance(content, dict) and len(str(content.get("$bytes"))) > 4096:
                buffer = base64.b64decode(content["$bytes"])
                line = {**line, "value": {"$bytes": 0}, "buffers": [len(buffer)]}
            text = re.sub('"RAW (.*?)"', r"\1", json.dumps(line)).encode() + b"\n" + buffer
            self.wfile.write(b"%x\r\n%s\r\n" % (len(text), text))
        self.wfile.write(b"0\r\n\r\n")

    def _lines(self, accepted, followed):
        state, sent = self.state, {}
        if accepted is not None:
            yield {"jobId": accepted, "accepted": True}
            followed[accepted] = 0

        def updates():
            lines = []
            for name, seq in list(followed.items()):
                job = state.jobs[int(name)]
                progress = {"started": job.started, **state.progress}
                if sent.get(name, {"started": 0}) != progress:
                    sent[name] = progress
                    lines.append({"jobId": name, "progress": {**progress, "completed": len(job.results)}})
                lines += [{"jobId": name, **line} for line in job.results[max(seq, job.received) :]]
                followed[name] = len(job.results)
                if job.status:
                    lines.append({"jobId": name, "end": {"status": job.status, "abandoned": job.is_abandoned}})
                    del followed[name]
            return lines

        while followed and not state.is_stopped:
            with state.changed:
                lines = state.changed.wait_for(lambda: updates() or (state.is_stopped and [{}]))
            yield from lines

    def _json(self, status, content, headers=None):
        text = content if isinstance(content, bytes) else json.dumps(content).encode()
        self.send_response(status)
        for name, value in {"content-length": str(len(text)), **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text)


class Server(ThreadingHTTPServer):
    request_queue_size = socket.SOMAXCONN

    def handle_error(self, *_):
        """Ignores errors, since clients may disconnect."""


@contextlib.contextmanager
def running(directory):
    """Serves on a loopback port. The state has the address as `url`."""
    server = Server(("127.0.0.1", 0), Handler)
    state = server.state = State(directory)
    state.url = f"http://127.0.0.1:{server.server_port}"
    threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    threading.Thread(target=state.work, daemon=True).start()
    try:
        yield state
    finally:
        state.set(is_stopped=True, is_holding=False)
        server.shutdown()
        server.server_close()
        with state.starting_device:
            for device in state.devices.values():
                device.close()
