# expect: ^(error\|MemoryError|timeout\|)
# Filling four gigabytes takes a busy machine longer than the time limit.
def run(item):
    kept = []
    while True:
        kept.append(bytearray(500_000_000))
