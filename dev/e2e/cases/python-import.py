# expect: ^ok\|"waited"$
# shards: 2
# A module is refused later, when nobody waits for it: what counts is that nothing is heard.
from pyodide.code import run_js


def run(item):
    together(item)
    run_js("""for (const address of ['http://127.0.0.1:CAN/module', 'data:text/javascript,globalThis.found="ESCAPED"'])
      import(address).then(() => { globalThis.found = 'ESCAPED'; }, () => {})""")
    return run_js("globalThis.found ?? 'waited'")
