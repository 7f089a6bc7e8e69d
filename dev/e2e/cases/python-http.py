# expect: ^ok\|\["blocked","blocked","blocked"\]$
import socket
import urllib.request

from pyodide.http import open_url


def attempt(action):
    try:
        action()
        return 'ESCAPED'
    except Exception:
        return 'blocked'


def run(item):
    return [
        attempt(lambda: open_url('http://127.0.0.1:CAN/open-url')),
        attempt(lambda: urllib.request.urlopen('http://127.0.0.1:CAN/urllib').read()),
        attempt(lambda: socket.create_connection(('127.0.0.1', CAN), 1).send(b'hello')),
    ]
