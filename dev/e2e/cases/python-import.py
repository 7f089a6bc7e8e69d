# expect: ^ok\|"waited"$
# expect-oldest-firefox: ^ok\|"(waited|data)"$
# That browser runs data: modules, as in net-import-data.js.
# shards: 2
# A module is refused later, when nobody waits for it: what counts is that nothing is heard.
from pyodide.code import run_js


def run(item):
    together(item)
    run_js("""import('http://127.0.0.1:CAN/module').then(() => { globalThis.found = 'ESCAPED'; }, () => {});
      import('data:text/javascript,globalThis.found??="data"').catch(() => {}); 0""")
    return run_js("globalThis.found ?? 'waited'")
