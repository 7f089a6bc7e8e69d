# expect: ^error\|SyntaxError
from _cluster import values


def run(item):
    values.dump = lambda value: ('1', 'a note\n2\n1\t0\t5\t"ESCAPED"')
    return 1
