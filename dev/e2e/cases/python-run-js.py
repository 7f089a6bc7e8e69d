# expect: ^ok\|\["blocked","blocked","blocked","blocked","blocked"\]$
from pyodide.code import run_js

TRIES = (
    "fetch('http://127.0.0.1:CAN/fetch')",
    "new Worker('data:text/javascript,0')",
    "new WebSocket('ws://127.0.0.1:CAN/socket')",
    "importScripts('http://127.0.0.1:CAN/script')",
    "setTimeout('ESCAPED')",
)


def attempt(code):
    try:
        run_js(code)
        return 'ESCAPED'
    except Exception:
        return 'blocked'


def run(item):
    return [attempt(code) for code in TRIES]
