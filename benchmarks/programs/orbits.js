// Planets that attract each other, with an immutable vector class.
class Vector {
  constructor(x, y) { this.x = x; this.y = y; }
  plus(other) { return new Vector(this.x + other.x, this.y + other.y); }
  minus(other) { return new Vector(this.x - other.x, this.y - other.y); }
  times(factor) { return new Vector(this.x * factor, this.y * factor); }
  get length() { return Math.sqrt(this.x * this.x + this.y * this.y); }
}

class Planet {
  constructor(radius) {
    this.position = new Vector(radius, 0.5);
    this.velocity = new Vector(0.01, 1 / Math.sqrt(radius));
  }

  attractTo(other) {
    const way = other.position.minus(this.position);
    const distance = way.length + 0.1;
    this.velocity = this.velocity.plus(way.times(0.001 / (distance * distance * distance)));
  }
}

function run(shard, scale) {
  const planets = Array.from({ length: 8 }, (_, i) => new Planet(1.5 + i + shard / 10));
  for (let step = 0; step < 200_000 * scale; step++) {
    for (const planet of planets) {
      for (const other of planets) if (other !== planet) planet.attractTo(other);
      planet.position = planet.position.plus(planet.velocity.times(0.001));
    }
  }
  return Math.round(1000 * planets[0].position.length);
}
