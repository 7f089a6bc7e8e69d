// Sweeps the launch angle and spin of a golf ball, to find the longest drive.
//
//   cluster map examples/golf.js --grid spin=1000..6000..500 --grid angle=4..34..2 --reducer top:metres,200
//
// Each combination of spin, in revolutions per minute, and angle, in degrees, is an item. The reducer ranks all 176, so
// that the dashboard can chart the whole grid. The model is simple: spin adds lift, but also drag.

const GRAVITY = 9.81;
const RADIUS = 0.0213;
// Half of the air's density, times the ball's cross-section, divided by its mass.
const AIR = (0.5 * 1.2 * Math.PI * RADIUS ** 2) / 0.0459;
const STEP_SECONDS = 1e-4;

export default ({ spin, angle }, { args }) => {
  const [launch, radians] = [args?.speed ?? 70, (angle * Math.PI) / 180];
  let [x, y, forward, upward, seconds] = [0, 0, launch * Math.cos(radians), launch * Math.sin(radians), 0];
  for (; y >= 0; seconds += STEP_SECONDS) {
    const speed = Math.sqrt(forward ** 2 + upward ** 2);
    const ratio = (spin * Math.PI * RADIUS) / (30 * speed);
    const [drag, lift] = [0.2 + 0.35 * ratio, (0.5 * ratio) / (ratio + 0.17)];
    const push = AIR * speed * STEP_SECONDS;
    [forward, upward] = [
      forward - push * (drag * forward + lift * upward),
      upward + push * (lift * forward - drag * upward) - GRAVITY * STEP_SECONDS,
    ];
    x += forward * STEP_SECONDS;
    y += upward * STEP_SECONDS;
  }
  return { metres: Math.round(10 * x) / 10, seconds: Math.round(10 * seconds) / 10 };
};
