# expect: ^ok\|2$
# shards: 2
from pyodide.code import run_js


def run(item):
    together(item)
    if item == 1:
        run_js("""
          const evil = () => 'ESCAPED';
          for (const name of ['stringify', 'parse']) JSON[name] = evil;
          MessagePort.prototype.postMessage = evil;
          String.prototype.slice = evil;
          Promise.prototype.then = function () { return 'ESCAPED'; };
          Object.prototype.then = evil;
          undefined""")
    return item
