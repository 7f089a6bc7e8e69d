# expect: ^timeout\|$
# limit-ms: 1500
def run(item):
    while True:
        pass
