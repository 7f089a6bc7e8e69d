# expect: ^error\|SyntaxError: line breaks in a value
from _cluster import values


def run(item):
    values.dump = lambda value: ('1\n1\t0\t5\t"ESCAPED"', '')
    return 1
