"""Colours each point by the solution of z⁵ = 1 that Newton's method finds from there.

cluster run examples/newton.py --units 360 --units-per-shard 12 --reducer collect
"""

from cmath import exp, pi

WIDTH, HEIGHT = 540, 360
ROOTS = [exp(2j * pi * k / 5) for k in range(5)]
COLOURS = [(238, 96, 85), (255, 188, 66), (96, 211, 148), (64, 145, 230), (155, 93, 229)]


def colour(z):
    for step in range(40):
        if z == 0:
            break
        z -= (z**5 - 1) / (5 * z**4)
        for root, shade in zip(ROOTS, COLOURS):
            if abs(z - root) < 1e-3:
                # Points that converge slowly are darker.
                light = 0.93**step
                return bytes(int(light * part) for part in shade) + b'\xff'
    return b'\0\0\0\xff'


def run(offset, units):
    """A unit is a row of the picture, from the top."""
    rows = range(offset, offset + units)
    points = (complex(x - WIDTH / 2, HEIGHT / 2 - y) / 120 for y in rows for x in range(WIDTH))
    return {
        'x': 0,
        'y': offset,
        'width': WIDTH,
        'height': units,
        'imageWidth': WIDTH,
        'imageHeight': HEIGHT,
        'rgba': b''.join(map(colour, points)),
    }
