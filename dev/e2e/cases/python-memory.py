# expect: ^(handed back|timeout)\|
# The worker hands the shard back, to run it alone next time.
# Filling four gigabytes takes a busy machine longer than the time limit.
def run(item):
    kept = []
    while True:
        kept.append(bytearray(500_000_000))
