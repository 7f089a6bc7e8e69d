"""Measures texts: their length, their vocabulary, and their most frequent words.

cluster map examples/words.py --input examples/logs --output words.csv
"""

import re
import statistics
from collections import Counter


def measure(text):
    words = re.findall(r"[^\W\d_]+(?:['’][^\W\d_]+)?", text['file'].read_text())
    counts = Counter(word.lower() for word in words)
    return {
        'words': len(words),
        'different': len(counts),
        'mean_length': round(statistics.fmean(map(len, words)), 2),
        'frequent': ' '.join(word for word, _ in counts.most_common(3)),
    }
