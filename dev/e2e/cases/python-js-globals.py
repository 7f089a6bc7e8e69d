# expect: ^ok\|\[\]$
import js

NAMES = (
    'fetch XMLHttpRequest WebSocket EventSource WebTransport Worker SharedWorker importScripts BroadcastChannel '
    'indexedDB caches localStorage postMessage close location document parent FileReaderSync Request '
    'read load readbuffer os print process'
).split()


def run(item):
    return [name for name in NAMES if hasattr(js, name)]
