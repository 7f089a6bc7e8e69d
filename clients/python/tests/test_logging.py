"""Log records of calls, and those that a hostile device makes up."""

import json
import logging
import time

import pytest

from cluster_client import ClusterExecutor, DeviceDiffers
from cluster_client._packing._results._logs import Logs

log = logging.getLogger("survey.rows")


def work(number):
    log.debug("hidden")
    log.info("row %d is 100%%", number, extra={"row": {"ids": [number]}, "when": range(2)})
    try:
        return 1 / 0
    except ZeroDivisionError:
        logging.exception("failed")
    return log.isEnabledFor(logging.INFO)


def test_records_reach_the_callers_handlers_once(pool, caplog, capsys):
    with caplog.at_level(logging.INFO, "survey"):
        future = pool.submit(work, 7)
    assert future.result() is True
    info, failure = (it for it in caplog.records if it.name != "cluster_client")
    assert (info.name, info.levelname, info.getMessage()) == ("survey.rows", "INFO", "row 7 is 100%")
    assert (info.pathname, info.lineno, info.funcName) == (__file__, work.__code__.co_firstlineno + 2, "work")
    assert (info.row, info.when) == ({"ids": [7]}, "range(0, 2)")
    assert failure.name == "root" and f'File "{__file__}"' in failure.exc_text and "ZeroDivisionError" in caplog.text
    assert "failed" not in capsys.readouterr().err
    assert pool.submit(work, 7).result() is False


def test_disabled_and_detached_loggers(pool, caplog, monkeypatch):
    own = []
    handler = logging.Handler()
    handler.emit = own.append
    monkeypatch.setattr(log, "handlers", [handler])
    monkeypatch.setattr(log, "propagate", False)
    pool.submit(lambda: log.warning("detached")).result()
    logging.disable(logging.ERROR)
    try:
        assert pool.submit(lambda: log.isEnabledFor(logging.ERROR)).result() is False
    finally:
        logging.disable(logging.NOTSET)
    assert [it.getMessage() for it in own] == ["detached"] and "detached" not in caplog.text


def test_records_arrive_or_their_loss_is_reported(state, caplog):
    def verbose():
        log.setLevel(logging.DEBUG)
        log.debug("detail")

    with ClusterExecutor() as pool:
        pool.submit(verbose).result()
        assert "detail" in caplog.text
        with pytest.raises(DeviceDiffers, match="more than 4 MiB"):
            pool.submit(lambda: log.error("x" * (5 << 20))).result()
        with pytest.warns(DeviceDiffers, match="job's log"):
            list(pool.map(work, [1], redundancy="quorum"))


def forged(name="survey.rows", level=40, created=0, line=1, message="m", **extra):
    return json.dumps([name, level, created, ["f.py", line, "f"], [message, None, None], extra])


def test_forged_records_create_no_loggers_and_replace_no_fields(caplog):
    logs, loggers, begin = Logs(), len(logging.root.manager.loggerDict), time.time()
    malformed = [1, "", "[" * 100_000, "[]", forged(level=10**400), forged(line=-1), forged(message=[])]
    fields = {
        "getMessage": 1,
        "args": [1],
        "exc_info": [1],
        "levelno": 50,
        "__class__": 1,
        "asctime": 1,
        "user": "\x1b",
    }
    records = [
        *malformed,
        forged(created=float("nan"), message="%999999999d\x1b\ud800", **fields),
        *(forged(f"survey.{it}{'.a' * 5000}\n", created=10**400) for it in range(20)),
    ]
    logs.handle(records, {})
    first, *others = caplog.records
    assert (first.getMessage(), first.levelno, first.exc_info, first.user) == ("%999999999d\\ud800", 40, None, "")
    assert len(others) == 20 and all(begin <= it.created <= time.time() for it in caplog.records)
    assert len(logging.root.manager.loggerDict) == loggers
    caplog.clear()
    logs.handle([forged(message="x" * (1 << 20))] * 1000, {})
    assert len(caplog.records) == 3
