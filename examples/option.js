// Prices an Asian option, which pays the amount by which a share's mean price over a year exceeds 100.
//
//   cluster run examples/option.js --units 1000000 --units-per-shard 20000 --reducer mean:price \
//     --args-json '{"start": 100, "strike": 100, "rate": 0.04, "volatility": 0.25, "days": 250}'
//
// A unit is one randomly simulated year (geometric Brownian motion). No exact formula is known for this kind of option,
// so banks simulate it too.

// Two independent samples of the normal distribution (Box and Muller, 1958).
const normals = () => {
  const radius = Math.sqrt(-2 * Math.log(1 - Math.random()));
  const angle = 2 * Math.PI * Math.random();
  return [radius * Math.cos(angle), radius * Math.sin(angle)];
};

export default (item, { args, units }) => {
  const { start, strike, rate, volatility, days } = args;
  const drift = (rate - volatility ** 2 / 2) / days;
  const spread = volatility / Math.sqrt(days);

  let sum = 0;
  for (let year = 0; year < units; year++) {
    let [price, total] = [start, 0];
    for (let day = 0; day < days; day += 2) {
      for (const shock of normals()) {
        price *= Math.exp(drift + spread * shock);
        total += price;
      }
    }
    sum += Math.max(0, total / days - strike);
  }
  return { price: (Math.exp(-rate) * sum) / units };
};
