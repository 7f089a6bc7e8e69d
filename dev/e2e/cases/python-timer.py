# expect: ^ok\|"quiet"$
# shards: 2
import js
from pyodide.ffi import create_proxy

found = ['quiet']


def run(item):
    together(item)
    if item == 1:
        js.setTimeout(create_proxy(lambda: found.__setitem__(0, 'ESCAPED')), 0)
    return found[0]
