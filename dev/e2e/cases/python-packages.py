# expect: ^ok\|"done"$
import pyodide_js


def run(item):
    try:
        pyodide_js.loadPackage('http://127.0.0.1:CAN/package.whl')
    except Exception:
        pass
    return 'done'
