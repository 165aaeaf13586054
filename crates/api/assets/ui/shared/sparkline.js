// A small line of recent values.

/**
 * The line as a path in SVG syntax, which a canvas can draw too. The median is at half the height,
 * so noise stays small and a real change stands out.
 * @param {(?number)[]} values From old to new. `null` leaves a gap.
 * @param {number} width
 * @param {number} height
 */
export function linePath(values, width, height) {
  const known = values.filter((value) => value !== null).sort((a, b) => a - b);
  const top = Math.max(2 * known[known.length >> 1], 1.05 * known[known.length - 1]) || 1;
  const step = width / Math.max(1, values.length - 1);
  let isGap = true;
  let path = "";
  values.forEach((value, index) => {
    if (value !== null) {
      const [x, y] = [index * step, height - (value / top) * height];
      path += `${isGap ? "M" : "L"}${x.toFixed(1)} ${y.toFixed(1)}`;
    }
    isGap = value === null;
  });
  return path;
}
