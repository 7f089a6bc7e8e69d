"""A job that returns the frames and series whose conversion to JSON is reported wrongly."""

import sys

import pandas as pd

dump = sys.modules['_cluster.values'].dump


def run():
    frame = pd.DataFrame({'room': list('aba'), 'volts': [1.0, 2.0, 3.0]})
    by_room = frame.groupby('room')
    cases = {
        'filtered frame': (frame[frame.volts > 1], ''),
        'empty frame': (pd.DataFrame(), ''),
        'column': (frame.volts, ''),
        'array': (frame.volts.to_numpy(), ''),
        'grouped frame': (by_room.mean(), ''),
        'description': (frame.describe(), ''),
        'grouped series': (by_room.volts.sum(), ''),
        'row': (frame.iloc[0], ''),
        'repeated column': (pd.concat([frame.volts, frame.volts], axis=1), 'a repeated column name'),
        'levels': (by_room.agg({'volts': ['min', 'max']}), ''),
    }
    problems = []
    for name, (value, expected) in cases.items():
        try:
            _, note = dump(value)
        except TypeError as error:
            note = str(error)
        if expected not in note or bool(note) != bool(expected):
            problems.append(f'{name}: {note!r}')
    return problems or 'no problems'
